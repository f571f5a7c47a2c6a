// The queries whose answers may hold secrets.

#include <variant>

#include "lib/model/acl/acl.h"
#include "lib/model/activity.h"
#include "lib/model/config/config_entry.h"

namespace discovery::model {
namespace {

struct SecretRead {
  using Found = std::optional<Activity>;

  Found operator()(const GetAclRecord& query) const {
    if (query.kind == AclKind::kAuthMethod)
      return Activity{"acl.auth-method.read", query.id.empty() ? query.name : query.id};
    if (query.kind != AclKind::kToken || !query.secret.empty()) return std::nullopt;
    return Activity{.operation = "acl.token.read", .target = query.id, .may_name_secret = true};
  }
  Found operator()(const ListAclRecords& query) const {
    return query.kind == AclKind::kToken ? Found(Activity{"acl.token.list"}) : std::nullopt;
  }
  Found operator()(const GetAuthority& query) const {
    return query.with_configuration ? Found(Activity{"ca.configuration.read"}) : std::nullopt;
  }
  Found operator()(const GetConfigEntry& query) const {
    if (query.kind != kInlineCertificate) return std::nullopt;
    return Activity{"config.read", query.kind + "/" + query.name};
  }
  Found operator()(const ListConfigEntries& query) const {
    if (!query.kind.empty() && query.kind != kInlineCertificate) return std::nullopt;
    return Activity{"config.list", query.kind};
  }
  // A prepared query may hold a token, and the ID of one without a name lets anybody execute it.
  Found operator()(const GetPreparedQuery& query) const {
    return Activity{"query.read", abbreviated(query.id)};
  }
  Found operator()(const ListPreparedQueries& /*query*/) const { return Activity{"query.list"}; }
  Found operator()(const ExplainPreparedQuery& query) const {
    return Activity{"query.explain", abbreviated(query.id_or_name)};
  }
  Found operator()(const auto& /*query*/) const { return std::nullopt; }
};

}  // namespace

std::optional<Activity> secret_read_of(const Query& query) { return std::visit(SecretRead(), query); }

}  // namespace discovery::model
