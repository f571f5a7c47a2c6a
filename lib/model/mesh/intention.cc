#include "lib/model/mesh/intention.h"

#include <algorithm>
#include <memory>
#include <set>
#include <tuple>
#include <utility>

#include "lib/foundation/base/digest.h"
#include "lib/foundation/base/strings.h"
#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/model/config/config_checks.h"
#include "lib/model/config/field_checks.h"

namespace discovery::model {

const Shape& source_shape() {
  static const Shape& shape = *find_config_kind(kServiceIntentions)->shape->find("Sources")->shape;
  return shape;
}

std::int64_t precedence_of(std::string_view source, std::string_view destination) {
  constexpr std::int64_t kExactDestination = 9;
  constexpr std::int64_t kAnyDestination = 6;
  return (destination == checks::kAnyName ? kAnyDestination : kExactDestination) -
         (source == checks::kAnyName ? 1 : 0);
}

namespace {

/// 32 bytes that differ where what a user can say differs.
std::string digest_of(const Intention& intention) {
  constexpr std::size_t kSize = 32;
  std::string said;
  for (const std::string& text : {intention.id, intention.description, intention.source,
                                  intention.destination, intention.source_type, intention.action})
    said += text + '\0';
  return base::sha256_hex(said + codec::to_json(intention.meta)).substr(0, kSize);
}

}  // namespace

Intentions intentions_of(const ConfigEntry& entry) {
  Intentions intentions;
  const Part root = entry.root();
  for (const Part& source : root.records("Sources")) {
    auto made = std::make_shared<Intention>();
    made->id = source.text("LegacyID");
    made->description = source.text("Description");
    made->source_peer = source.text("Peer");
    made->source = source.text("Name");
    made->source_type = source.text("Type");
    made->destination = entry.name;
    made->action = source.text("Action");
    if (const std::vector<Part> permissions = source.records("Permissions"); !permissions.empty())
      made->permissions.json = codec::to_json(permissions);
    if (const Part jwt = root.record("JWT")) made->jwt.json = codec::to_json(jwt);
    made->meta = made->id.empty() ? root.labels("Meta") : source.labels("LegacyMeta");
    made->precedence = source.integer("Precedence");
    made->created_at = source.text("LegacyCreateTime");
    made->updated_at = source.text("LegacyUpdateTime");
    made->index = entry.index;
    if (!made->id.empty()) made->hash = digest_of(*made);
    intentions.push_back(std::move(made));
  }
  return intentions;
}

void sort_by_precedence(Intentions& intentions) {
  const auto rank = [](const IntentionPtr& one) {
    return std::tuple(-one->precedence, std::string_view(one->source_peer), std::string_view(one->source),
                      std::string_view(one->destination));
  };
  std::stable_sort(intentions.begin(), intentions.end(),
                   [&](const IntentionPtr& a, const IntentionPtr& b) { return rank(a) < rank(b); });
}

bool outranks(const Intention& a, const Intention& b) {
  const auto rank = [](const Intention& one) {
    return std::tuple(one.precedence, one.action == kDeny, one.action != kAllow);
  };
  return rank(a) > rank(b);
}

namespace {

template <class Applies>
const Intention* highest_ranking(const Intentions& matches, Applies applies) {
  const Intention* best = nullptr;
  for (const IntentionPtr& one : matches) {
    if (applies(*one) && (best == nullptr || outranks(*one, *best))) best = one.get();
  }
  return best;
}

bool names_service(std::string_view pattern, std::string_view service) {
  return pattern == checks::kAnyName || base::equal_ignoring_case(pattern, service);
}

}  // namespace

const Intention* find_decisive(const Intentions& matches, std::string_view source, std::string_view peer) {
  return highest_ranking(matches, [&](const Intention& one) {
    return one.source_peer == peer && names_service(one.source, source);
  });
}

const Intention* find_decisive_towards(const Intentions& matches, std::string_view destination) {
  return highest_ranking(matches,
                         [&](const Intention& one) { return names_service(one.destination, destination); });
}

bool allows_connections(const Intention& intention) {
  if (intention.action != kAllow || intention.jwt.empty()) return intention.action == kAllow;
  const Result<hcl::Value> jwt = hcl::parse_json(intention.jwt.json);
  if (!jwt.ok()) return false;
  const hcl::Value* const providers = jwt->find("Providers");
  return providers == nullptr || providers->as_list() == nullptr || providers->as_list()->empty();
}

namespace checks {
namespace {

Status check_wildcard(std::string_view name, std::string_view peer) {
  constexpr std::string_view kPartial = "Name: wildcard character '*' cannot be used with partial values";
  if (name != kAnyName && name.find('*') != std::string_view::npos) return refuse(std::string(kPartial));
  if (peer.find('*') != std::string_view::npos) return refuse("Peer: cannot use wildcard '*' in peer");
  return {};
}

Status check_jwt(const Part& requirement) {
  Mistakes mistakes;
  for (const Part& provider : requirement.records("Providers")) {
    if (!provider.has("Name")) mistakes.add("JWT provider name is required");
  }
  return mistakes.status();
}

bool is_action(std::string_view text) { return text == kAllow || text == kDeny; }

Status check_permission(const Part& permission, const std::string& where) {
  if (!is_action(permission.text("Action")))
    return refuse(where + ".Action must be set to 'allow' or 'deny'");
  const Part http = permission.record("HTTP");
  const std::string of_http = where + ".HTTP";
  if (!http) return refuse(of_http + " is required");
  if (Status status = check_paths(http, of_http, "."); !status.ok()) return status;
  if (Status status = check_headers(http, of_http, "."); !status.ok()) return status;
  if (Status status = check_methods(http, of_http, "."); !status.ok()) return status;
  const bool has_path =
      !http.text("PathExact").empty() || !http.text("PathPrefix").empty() || !http.text("PathRegex").empty();
  if (!has_path && http.records("Header").empty() && http.texts("Methods").empty())
    return refuse(of_http + " should not be empty");
  return check_jwt(permission.record("JWT"));
}

/// What is wrong with one source. One with an ID came over the old API, which knows less.
Status check_source(const Part& source, const std::string& where, bool any_destination) {
  const std::string_view name = source.text("Name");
  const std::string_view peer = source.text("Peer");
  const std::vector<Part> permissions = source.records("Permissions");
  if (name.empty()) return refuse(where + ".Name is required");
  if (source.has("SamenessGroup"))
    return refuse(where + ".SamenessGroup: Sameness groups are a Consul Enterprise feature. ");
  if (Status status = check_wildcard(name, peer); !status.ok())
    return refuse(where + "." + std::string(status.message()));
  if (source.text("Description").size() > kMaxDescription)
    return refuse(where + ".Description exceeds maximum length " + std::to_string(kMaxDescription));
  if (!source.has("LegacyID") && !source.labels("LegacyMeta").empty())
    return refuse(where + ".LegacyMeta must be omitted");
  if (permissions.empty() && !is_action(source.text("Action")))
    return refuse(where + ".Action must be set to 'allow' or 'deny'");
  if (!permissions.empty() && source.has("Action"))
    return refuse(where + ".Action must be omitted if Permissions are specified");
  if (!permissions.empty() && any_destination) {
    return refuse(where + ".Permissions cannot be specified on intentions with wildcarded destinations");
  }
  if (source.text("Type") != "consul") return refuse(where + ".Type must be set to 'consul'");
  for (std::size_t at = 0; at < permissions.size(); ++at) {
    if (Status status = check_permission(permissions[at], where + "." + element("Permissions", at));
        !status.ok())
      return status;
  }
  return {};
}

}  // namespace

Status service_intentions(ConfigEntry& entry) {
  entry.edit().each("Sources", [&](Editor source) {
    if (!source.view().has("Type")) source.set("Type", std::string("consul"));
    source.set("Precedence", precedence_of(source.view().text("Name"), entry.name));
  });
  if (hcl::Value* const sources = entry.edit().find("Sources")) {
    const auto precedence = [](const hcl::Value& source) {
      return Part(source_shape(), &source).integer("Precedence");
    };
    std::stable_sort(sources->as_list()->begin(), sources->as_list()->end(),
                     [&](const hcl::Value& a, const hcl::Value& b) { return precedence(a) > precedence(b); });
  }
  const Part root = entry.root();
  if (Status status = require_name(entry); !status.ok()) return status;
  if (Status status = check_wildcard(entry.name, {}); !status.ok()) return status;
  if (Status status = check_jwt(root.record("JWT")); !status.ok()) return status;
  if (Status status = check_meta(root); !status.ok()) return status;
  const std::vector<Part> sources = root.records("Sources");
  if (sources.empty()) return refuse("At least one source is required");
  std::set<std::pair<std::string_view, std::string_view>> seen;
  for (std::size_t at = 0; at < sources.size(); ++at) {
    const std::string where = element("Sources", at);
    if (Status status = check_source(sources[at], where, entry.name == kAnyName); !status.ok()) return status;
    const std::string_view name = sources[at].text("Name");
    const std::string_view peer = sources[at].text("Peer");
    if (seen.emplace(peer, name).second) continue;
    const std::string of_peer = peer.empty() ? "" : "peer(" + base::go_quote(peer) + ") ";
    return refuse(where + " defines " + of_peer + base::go_quote(name) + " more than once");
  }
  return {};
}

}  // namespace checks
Result<IntentionChange> to_change(const Intention& intention, IntentionVerb verb) {
  IntentionChange change{
      .verb = verb, .id = intention.id, .source = intention.source, .destination = intention.destination};
  hcl::Value value{hcl::Value::Object()};
  if (!intention.permissions.empty() && intention.permissions.json != "[]") {
    auto permissions = codec::parse_json("{\"Permissions\":" + intention.permissions.json + "}");
    if (!permissions.ok()) return permissions.status();
    std::vector<std::string> unknown;
    auto read = read_content(permissions->root(), source_shape(), unknown);
    if (!read.ok()) return read.status();
    value = *std::move(read);
  }
  Editor source(source_shape(), value);
  const std::pair<std::string_view, const std::string*> texts[] = {{"Name", &intention.source},
                                                                   {"Action", &intention.action},
                                                                   {"Type", &intention.source_type},
                                                                   {"Description", &intention.description}};
  for (const auto& [name, text] : texts) {
    if (!text->empty()) source.set(name, *text);
  }
  if (!intention.meta.empty()) {
    hcl::Value::Object meta;
    for (const auto& [name, text] : intention.meta)
      meta.push_back({name.str(), hcl::Value(hcl::Value::Data(text.str()))});
    source.set("LegacyMeta", hcl::Value(hcl::Value::Data(std::move(meta))));
  }
  change.value = std::move(value);
  return change;
}

}  // namespace discovery::model
