#pragma once

#include <string>
#include <vector>

#include "lib/frontend/http/read.h"
#include "lib/model/agent/local_agent.h"

namespace discovery::http::v1 {

/// Reads what all reads of the catalog and of health know. What is wrong is answered with 400; returns
/// whether nothing was.
bool parse_common_read(const Request& request, Reply& reply, ReadParams& params);

/// As parse_common_read(), for paths that end in a name; without one the answer is 400 with `missing`.
bool parse_named_read(const Request& request, Reply& reply, ReadParams& params, const char* missing);

/// As parse_named_read(), for a service.
bool parse_service_read(const Request& request, Reply& reply, ReadParams& params);

/// The values of all `tag`.
std::vector<std::string> parse_tags(const Request& request);

/// Consul ignores `tag` when it lists the proxies of a service.
inline std::vector<std::string> tags_for(const Request& request, model::ServiceRole role) {
  return role == model::ServiceRole::kConnect ? std::vector<std::string>() : parse_tags(request);
}

/// Whether proxies and gateways are shown with what configuration entries say of them.
inline bool wants_merged(const Request& request) { return request.params.has("merge-central-config"); }

/// A question for one of the agent's own lists.
struct OwnList {
  OwnList(const Request& request, model::LocalAgent::Listing which);
  /// Answers with the list, and tells who has named a token whether something is left out.
  void send(Reply reply, std::string json) const;

  model::LocalAgent& agent;
  model::LocalAgent::Listing listing;
  std::string filter;
  Call call;
};

}  // namespace discovery::http::v1
