#include "lib/frontend/http/site.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/deflate/gzip.h"
#include "lib/frontend/http/path.h"
#include "lib/frontend/http/rendering.h"

namespace discovery::http {
namespace {

constexpr std::string_view kIndex = "index.html";
constexpr std::string_view kAssets = "assets/";

/// Nothing from elsewhere, nothing written into the page, no text taken for HTML
/// (https://www.w3.org/TR/CSP3/, https://www.w3.org/TR/trusted-types/).
constexpr std::string_view kPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "
    "trusted-types 'none'";

constexpr std::pair<std::string_view, std::string_view> kTypes[] = {
    {".html", "text/html; charset=utf-8"},
    {".js", "text/javascript; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},
    {".json", "application/json"},
    {".svg", "image/svg+xml"},
    {".png", "image/png"},
    {".ico", "image/x-icon"},
    {".woff2", "font/woff2"},
    {".txt", "text/plain; charset=utf-8"},
};

std::string_view type_of(std::string_view name) {
  const auto* const found = std::find_if(std::begin(kTypes), std::end(kTypes),
                                         [name](const auto& type) { return name.ends_with(type.first); });
  return found == std::end(kTypes) ? "application/octet-stream" : found->second;
}

void replace(std::string& text, std::string_view mark, std::string_view with) {
  for (std::size_t at = 0; (at = text.find(mark, at)) != std::string::npos; at += with.size())
    text.replace(at, mark.size(), with);
}

/// Of our own files: nothing bounds its size. Empty if there is no memory.
std::string unpacked(std::string_view packed) {
  std::string bytes;
  const Status status = base::gunzip(packed, [&bytes](std::string_view piece) {
    bytes += piece;
    return Status();
  });
  return status.ok() ? bytes : std::string();
}

}  // namespace

std::string_view Site::moved(std::string_view path) const {
  const std::string_view home = options_.ui.path;
  if (!options_.ui.enabled || path == home) return {};
  const bool lacks_slash = path.size() + 1 == home.size() && home.starts_with(path);
  return path == "/" || lacks_slash ? home : std::string_view();
}

bool Site::has(std::string_view path) const {
  return options_.ui.enabled && path.starts_with(options_.ui.path) && !path.starts_with("/v1/") &&
         !path.starts_with("/debug/");
}

void Site::answer(const http1::Request& request, std::string_view path, http1::Responder responder) const {
  http1::Response response;
  if (request.method != "GET" && request.method != "HEAD") {
    response = http1::text_response(405, "Method Not Allowed");
    response.headers.add("Allow", "GET, HEAD");
  } else {
    const std::string_view name = path.substr(options_.ui.path.size());
    response = options_.ui.directory.empty() ? find(name, accepts_gzip(request.header("Accept-Encoding")))
                                             : read(std::string(name));
  }
  for (const auto& [header, value] : options_.response_headers) response.headers.add(header, value);
  response.headers.add_default("X-Content-Type-Options", "nosniff");
  response.headers.add_default("Referrer-Policy", "same-origin");
  response.headers.add_default("Vary", "Accept-Encoding");
  std::move(responder).send(std::move(response));
}

http1::Response Site::find(std::string_view name, bool takes_gzip) const {
  const bool is_asset = name.starts_with(kAssets);
  if (is_asset) {
    name.remove_prefix(kAssets.size());
    // Of another version it would not fit the page that asks for it.
    if (!name.starts_with(bundle_.version)) return http1::text_response(404, "Not Found");
    name.remove_prefix(std::min(name.size(), bundle_.version.size() + 1));
  } else {
    name = kIndex;
  }
  const auto found = std::find_if(bundle_.files.begin(), bundle_.files.end(),
                                  [name](const SiteBundle::File& file) { return file.name == name; });
  if (found == bundle_.files.end()) {
    return http1::text_response(
        404, is_asset ? "Not Found"
                      : "This program was built without the web interface, which needs esbuild and "
                        "node-preact. Set ui_config.dir to serve one from a directory.");
  }
  http1::Response response;
  response.headers.add("Content-Type", found->type);
  if (!is_asset) {
    response.headers.add("Content-Security-Policy", kPolicy);
    response.headers.add("Cache-Control", "no-cache");
    response.body = fill_in(found->bytes);
    return response;
  }
  response.headers.add("Cache-Control", "public, max-age=31536000, immutable");
  if (found->compressed && takes_gzip) response.headers.add("Content-Encoding", "gzip");
  response.body = found->compressed && !takes_gzip ? unpacked(found->bytes) : std::string(found->bytes);
  return response;
}

/// A file of the directory; for all other paths its page.
http1::Response Site::read(const std::string& name) const {
  const std::string folder = options_.ui.directory + "/";
  std::string_view type = type_of(name);
  Result<std::string> content = Status(Code::kNotFound, "");
  if (!name.empty() && !name.ends_with('/') && is_clean("/" + name))
    content = env_.files().read(folder + name, kMaxFile);
  if (!content.ok()) {
    type = type_of(kIndex);
    content = env_.files().read(folder + std::string(kIndex), kMaxFile);
  }
  if (!content.ok()) return http1::text_response(404, "Not Found");
  http1::Response response;
  response.headers.add("Content-Type", type);
  response.headers.add("Cache-Control", "no-cache");
  response.body = *std::move(content);
  return response;
}

std::string Site::fill_in(std::string_view page) const {
  std::string text(page);
  replace(text, "{{path}}", options_.ui.path);
  replace(text, "{{version}}", bundle_.version);
  replace(text, "{{datacenter}}", options_.datacenter);  // of letters, digits, '-' and '_'
  const auto policy = [](bool allow) { return allow ? "allow" : "deny"; };
  replace(text, "{{acl}}", options_.acl_enabled ? policy(options_.acls_default_allow()) : "");
  replace(text, "{{intentions}}", policy(options_.intentions_default_allow()));
  return text;
}

}  // namespace discovery::http
