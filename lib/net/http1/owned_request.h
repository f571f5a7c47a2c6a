#pragma once

#include <string>
#include <utility>
#include <vector>

#include "lib/net/http1/message.h"

namespace discovery::http1 {

/// A copy of a request that outlives Handler::handle(). It takes the original's body.
class OwnedRequest {
 public:
  explicit OwnedRequest(Request& original)
      : headers_(original.headers.begin(), original.headers.end()), message_(std::move(original)) {
    message_.headers = headers_;
    for_each_view([this](std::string_view& view) { text_ += view; });
    const char* next = text_.data();
    for_each_view([&next](std::string_view& view) {
      view = {std::exchange(next, next + view.size()), view.size()};
    });
  }
  OwnedRequest(const OwnedRequest&) = delete;
  OwnedRequest& operator=(const OwnedRequest&) = delete;

  Request& message() { return message_; }

 private:
  template <class Visit>
  void for_each_view(Visit visit) {
    for (std::string_view* view :
         {&message_.method, &message_.target, &message_.host, &message_.remote_address})
      visit(*view);
    for (Header& header : headers_) {
      visit(header.name);
      visit(header.value);
    }
  }

  std::string text_;
  std::vector<Header> headers_;
  Request message_;
};

}  // namespace discovery::http1
