#include "lib/agent/local/exposed_checks.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/strings.h"
#include "lib/foundation/base/url_parts.h"
#include "lib/net/dial/url.h"

namespace discovery::agent {
namespace {

/// A check's target, split around its "host:port".
struct CheckTarget {
  std::string before, after;
  model::ExposePath path;
};

Result<CheckTarget> split_grpc_target(const std::string& target) {
  const std::size_t slash = std::min(target.find('/'), target.size());
  const auto server = base::split_host_port(std::string_view(target).substr(0, slash));
  if (!server.ok()) return server.status();
  return CheckTarget{
      {}, target.substr(slash), {0, "/grpc.health.v1.Health/Check", server->second, "http2", true}};
}

Result<CheckTarget> split_http_target(const std::string& target) {
  const Result<health::Url> url = health::parse_url(target);
  if (!url.ok()) return url.status();
  if (url->tls) return invalid_argument("exposed paths do not support TLS");
  const std::size_t start = target.find("//") + 2;
  const std::size_t user_end = target.substr(0, target.find_first_of("/?#", start)).rfind('@');
  return CheckTarget{target.substr(0, user_end == std::string::npos ? start : user_end + 1),
                     url->target,
                     {0, url->target.substr(0, url->target.find('?')), url->port, "http", true}};
}

}  // namespace

ExposedChecks::ExposedChecks(int min_port, int max_port, Reroute reroute)
    : min_port_(min_port), max_port_(max_port), reroute_(std::move(reroute)) {}

void ExposedChecks::add(const model::CheckSpec& spec) {
  const bool is_grpc = spec.kind() == model::CheckKind::kGrpc;
  if (spec.service_id.empty() || (!is_grpc && spec.kind() != model::CheckKind::kHttp)) return remove(spec.id);
  model::CheckSpec settings = spec;
  for (std::string* own : {&settings.id, &settings.name, &settings.notes, &settings.service_id,
                           &settings.token, &settings.http, &settings.grpc})
    own->clear();
  if (!last_settings_ || *last_settings_ != settings)
    last_settings_ = std::make_shared<const model::CheckSpec>(settings);
  Check& check = checks_[spec.id];
  check = {is_grpc ? spec.grpc : spec.http, last_settings_, {}, check.port, is_grpc};
}

void ExposedChecks::remove(const std::string& check_id) {
  if (const auto removed = checks_.extract(check_id)) used_ports_.erase(removed.mapped().port);
}

Status ExposedChecks::expose(const std::vector<std::string>& check_ids, const std::string& address,
                             std::vector<model::ExposePath>& paths) {
  Status failure;
  for (const std::string& id : check_ids) {
    const auto found = checks_.find(id);
    if (found == checks_.end()) continue;
    if (Result<model::ExposePath> path = expose(id, found->second, address); path.ok()) {
      paths.push_back(*std::move(path));
    } else if (failure.ok()) {
      failure = {path.status().code(),
                 "cannot expose check " + base::go_quote(id) + ": " + path.status().message()};
    }
  }
  return failure;
}

Result<model::ExposePath> ExposedChecks::expose(const std::string& id, Check& check,
                                                const std::string& address) {
  if (check.is_grpc && check.settings->grpc_use_tls)
    return invalid_argument("exposed paths do not support TLS");
  Result<CheckTarget> target =
      check.is_grpc ? split_grpc_target(check.target) : split_http_target(check.target);
  if (!target.ok()) return target.status();
  for (int port = min_port_; check.port == 0; ++port) {
    if (port < 1 || port > max_port_)
      return Status(Code::kResourceExhausted,
                    "no port is free between ports.expose_min_port and ports.expose_max_port");
    if (used_ports_.insert(port).second) check.port = port;
  }
  if (check.address != address) {
    check.address = address;
    const std::string host = address.find(':') == std::string::npos ? address : "[" + address + "]";
    run(id, check, target->before + host + ":" + std::to_string(check.port) + target->after);
  }
  target->path.listener_port = check.port;
  return target->path;
}

void ExposedChecks::restore(const std::vector<std::string>& check_ids) {
  for (const std::string& id : check_ids) {
    const auto found = checks_.find(id);
    if (found == checks_.end() || found->second.port == 0) continue;
    Check& check = found->second;
    used_ports_.erase(std::exchange(check.port, 0));
    check.address.clear();
    run(id, check, check.target);
  }
}

void ExposedChecks::run(const std::string& id, const Check& check, const std::string& target) const {
  model::CheckSpec spec = *check.settings;
  spec.id = id;
  (check.is_grpc ? spec.grpc : spec.http) = target;
  reroute_(spec, check.port);
}

}  // namespace discovery::agent
