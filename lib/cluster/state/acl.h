#pragma once

/// \file
/// Who may do what, as the log says it: tokens, policies, roles, and the ways to get a token
/// (https://developer.hashicorp.com/consul/docs/security/acl). Deterministic.

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <discovery/status.h>

#include "lib/cluster/state/store.h"
#include "lib/model/acl/acl.h"
#include "lib/model/query.h"

namespace discovery::state {

/// Carries out a change that the log holds, and returns what was set. kFailedPrecondition with Consul's text
/// if it does not fit to what there is.
Result<model::AclRecords> change_acl(Transaction& transaction, const model::AclChange& change);

/// \name One record
/// None if there is none. What tokens and roles refer to has its present name, and what has gone is left out.
/// @{
template <class Record>
std::shared_ptr<const Record> find_acl(const Snapshot& snapshot, std::string_view id);
template <class Record>
std::shared_ptr<const Record> find_acl_by_name(const Snapshot& snapshot, std::string_view name);
model::AclTokenPtr find_token_by_secret(const Snapshot& snapshot, std::string_view secret);
/// @}

/// The policies that a token carries itself and by its roles, and then those of their identities, each once.
/// `datacenter`, where given, leaves out those that count elsewhere only.
std::vector<model::AclPolicyPtr> policies_of(const Snapshot& snapshot, const model::AclToken& token,
                                             std::string_view datacenter);

/// The index at which the first token was made that may do everything; 0: there is none yet.
Index acl_bootstrap_index(const Snapshot& snapshot);

/// The accessor IDs of tokens that have expired, at most `most`, those that did so first.
std::vector<std::string> expired_tokens(const Snapshot& snapshot, std::chrono::nanoseconds now,
                                        std::size_t most);
/// When the next one does; nothing if none will.
std::optional<std::chrono::nanoseconds> next_expiration(const Snapshot& snapshot);

/// \name What queries show
/// @{
/// Whether records can be looked up by an ID. kInvalidArgument with Consul's text. IDs of auth methods are
/// names, and always good.
Status check_acl_id(model::AclKind kind, std::string_view id);
model::AclRecords get_acl_record(const Snapshot& snapshot, const model::GetAclRecord& query);
model::AclRecords list_acl_records(const Snapshot& snapshot, const model::ListAclRecords& query);
/// The row that says when a kind was changed last.
std::string_view acl_row(model::AclKind kind);
/// @}

/// Puts back a record of an image, as it was.
void put_back(Transaction& transaction, const model::AclRecord& record);

/// The IDs, in lower case, of the records that a token's permissions depend on, whether they exist or not.
std::vector<std::string> records_behind(const Snapshot& snapshot, const model::AclToken& token);

}  // namespace discovery::state
