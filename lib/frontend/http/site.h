#pragma once

#include <span>
#include <string>
#include <string_view>

#include "lib/foundation/env/env.h"
#include "lib/frontend/http/options.h"
#include "lib/net/http1/handler.h"
#include "lib/net/http1/message.h"

namespace discovery::http {

/// The files of the web interface as a program has them built in. What they point to lasts as long as the
/// program.
struct SiteBundle {
  struct File {
    std::string_view name;  ///< "index.html", "app.js"
    std::string_view type;  ///< its Content-Type
    std::string_view bytes;
    bool compressed = false;  ///< as gzip's format; index.html is not, since its marks are replaced
  };
  std::string_view version{};  ///< another one whenever a file is; a part of their addresses
  std::span<const File> files{};
};

/// The web interface: one page, which finds out by its address what it shows, and what that page is made of
/// (https://developer.hashicorp.com/consul/docs/agent/config/config-files#ui-parameters).
///
/// Threads: the loop's. Blocks: only for files of Options::Ui::directory.
class Site {
 public:
  Site(env::Env& env, const Options& options, const SiteBundle& bundle)
      : env_(env), options_(options), bundle_(bundle) {}

  /// Where a path that is no endpoint's leads instead; empty: nowhere else.
  std::string_view moved(std::string_view path) const;
  /// Whether a path is the site's.
  bool has(std::string_view path) const;
  /// Answers a request for a path that is the site's.
  void answer(const http1::Request& request, std::string_view path, http1::Responder responder) const;

  /// The largest file that is served from a directory.
  static constexpr std::size_t kMaxFile = 16U << 20;

 private:
  http1::Response find(std::string_view name, bool takes_gzip) const;
  http1::Response read(const std::string& name) const;
  std::string fill_in(std::string_view page) const;

  env::Env& env_;
  const Options& options_;
  const SiteBundle bundle_;
};

}  // namespace discovery::http
