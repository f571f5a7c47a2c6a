#pragma once

#include "lib/frontend/http/view.h"
#include "lib/model/query.h"

namespace discovery::http {

/// A read as its endpoint has parsed it, for a stream to watch.
struct WatchedRead {
  model::Query query{};
  model::Read read{};
  const View* view = nullptr;  ///< null: the endpoint refused the request
};

}  // namespace discovery::http
