#include "lib/cluster/state/sessions.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/cluster/state/catalog.h"
#include "lib/cluster/state/delay_records.h"
#include "lib/cluster/state/kv.h"
#include "lib/cluster/state/prepared_queries.h"
#include "lib/foundation/base/reason.h"
#include "lib/foundation/base/strings.h"

namespace discovery::state {
namespace {

using model::Session;
using model::SessionKey;
using model::SessionPtr;

/// The key of a session that is in the state.
SessionKey key_of(const Session& session) { return SessionKey::parse(session.id).value_or(SessionKey()); }

std::string check_row(std::string_view node, std::string_view check_id, const SessionKey& session) {
  std::string row = table_key({node, check_id, ""});
  row += session_row(session);
  return row;
}

/// Calls `visit` with each row of SessionCheckTable that a session has: one for each of its checks, or one
/// for none.
template <class Visit>
void for_each_row(const Session& session, const SessionKey& key, Visit&& visit) {
  bool any = false;
  for_each_check(session, [&](const model::Text& check) {
    any = true;
    visit(check_row(session.node, check, key));
  });
  if (!any) visit(check_row(session.node, "", key));
}

bool lives_on(const Session& session, std::string_view check_id) {
  bool found = false;
  for_each_check(session, [&](const model::Text& check) { found = found || lower(check) == check_id; });
  return found;
}

void touch(Transaction& tx, const Session& session, const SessionKey& key) {
  tx.bump(kSessionsRow);
  tx.touched().add(Topic::kSessions);
  tx.touched().add(Topic::kSession, key.view());
  tx.touched().add(Topic::kNodeSessions, lower(session.node));
}

Status check_checks(const Transaction& tx, const Session& session) {
  Status status;
  for_each_check(session, [&](const model::Text& id) {
    if (!status.ok()) return;
    const auto* leaf = tx.table<CheckTable>().find(table_key({session.node, id}));
    if (leaf == nullptr) {
      status = base::failure(Code::kFailedPrecondition, base::Reason::kCheckNotRegistered,
                             "Missing check '" + id.str() + "' registration");
    } else if (leaf->value()->status == model::kCritical && !leaf->value()->follows_session()) {
      status = refused("Check '" + id.str() + "' is in critical state");
    }
  });
  return status;
}

/// Releases or deletes what a session held that has ended; if that is too much, a part of it. What is left is
/// noted in EndedSessionTable.
void let_go(Transaction& tx, const SessionPtr& session, const SessionKey& key) {
  std::vector<std::string> held;
  const std::string prefix = lock_row(key, "");
  std::size_t& allowed = tx.aftermath().keys_to_let_go;
  bool all = true;
  tx.table<LockTable>().scan(prefix, [&](const LockTable::Leaf& leaf) {
    all = allowed > 0;
    if (!all) return false;
    held.emplace_back(leaf.key().substr(prefix.size()));
    --allowed;
    return true;
  });
  const Duration delay = std::min(session->lock_delay, model::kMaxLockDelay);
  if (delay > Duration::zero() && !held.empty()) record_delay(tx, session_row(key), delay, held);
  for (std::string& name : held) {
    if (session->behavior == model::kDeleteKeys) {
      delete_key(tx, name);
    } else {
      release_key(tx, name);
    }
    if (delay > Duration::zero()) tx.aftermath().delays.push_back({std::move(name), delay});
  }
  if (all) {
    tx.erase<EndedSessionTable>(session_row(key));
  } else {
    tx.put<EndedSessionTable>(session_row(key), session);
    tx.aftermath().keys_left = true;
  }
}

/// False if it has ended already.
bool erase_session(Transaction& tx, const SessionPtr& session) {
  const SessionKey key = key_of(*session);
  if (!tx.erase<SessionTable>(session_row(key))) return false;
  for_each_row(*session, key, [&](const std::string& row) { tx.erase<SessionCheckTable>(row); });
  let_go(tx, session, key);
  end_prepared_queries(tx, key);
  touch(tx, *session, key);
  tx.aftermath().ended.push_back(session);
  return true;
}

/// The sessions with rows that begin with `prefix`.
std::vector<SessionPtr> sessions_below(const Transaction& tx, std::string_view prefix) {
  std::vector<SessionPtr> sessions;
  if (tx.table<SessionTable>().empty()) return sessions;
  tx.table<SessionCheckTable>().scan(
      prefix, [&](const SessionCheckTable::Leaf& leaf) { sessions.push_back(leaf.value()); });
  return sessions;
}

/// Appends the checks that follow a session, in their new state.
void collect_followers(const Transaction& tx, const Session& session, bool alive,
                       std::vector<model::HealthCheck>& out) {
  if (tx.table<FollowingCheckTable>().empty()) return;
  tx.table<FollowingCheckTable>().scan(
      table_key({session.node, session.name, ""}), [&](const FollowingCheckTable::Leaf& leaf) {
        if (session.name != leaf.value()->definition->session_name) return;  // keys ignore case
        model::HealthCheck& check = out.emplace_back(*leaf.value());
        check.status = alive ? model::kPassing : model::kCritical;
        check.output = "Session '" + session.id.str() + (alive ? "' in force" : "' is invalid");
      });
}

void store_followers(Transaction& tx, const std::vector<model::HealthCheck>& checks) {
  for (const model::HealthCheck& check : checks) {
    // It cannot fail: the check is stored, so its service exists.
    if (const model::NodePtr node = find_node(tx, check.node)) (void)ensure_check(tx, *node, check);
  }
}

/// Checks that follow the session fail, which ends further sessions. These all end before a check is stored,
/// so that a long chain does not recurse.
void end_session(Transaction& tx, const SessionPtr& session) {
  if (!erase_session(tx, session) || tx.table<FollowingCheckTable>().empty()) return;
  std::vector<model::HealthCheck> failing;
  std::set<std::string> names{std::string(session->name)};
  collect_followers(tx, *session, false, failing);
  for (std::size_t at = 0; at < failing.size(); ++at) {
    for (const SessionPtr& next : sessions_below(tx, table_key({session->node, failing[at].check_id, ""}))) {
      if (erase_session(tx, next) && names.emplace(next->name).second)
        collect_followers(tx, *next, false, failing);
    }
  }
  store_followers(tx, failing);
}

}  // namespace

Status create_session(Transaction& tx, Session session) {
  const auto key = SessionKey::parse(session.id);
  if (!key) return refused("invalid session " + base::go_quote(session.id));
  if (find_session(tx, *key) || tx.table<EndedSessionTable>().find(session_row(*key)) != nullptr) {
    return refused("session " + session.id + " exists");
  }
  if (tx.table<NodeTable>().find(lower(session.node)) == nullptr)
    return base::failure(Code::kFailedPrecondition, base::Reason::kNodeNotRegistered,
                         "Missing node registration");
  if (Status status = check_checks(tx, session); !status.ok()) return status;
  session.index = {tx.index(), tx.index()};
  tx.share_texts(session);
  const auto stored = std::make_shared<const Session>(std::move(session));
  tx.put<SessionTable>(session_row(*key), stored);
  for_each_row(*stored, *key, [&](const std::string& row) { tx.put<SessionCheckTable>(row, stored); });
  touch(tx, *stored, *key);
  tx.aftermath().made.push_back(stored);
  std::vector<model::HealthCheck> passing;
  collect_followers(tx, *stored, true, passing);
  store_followers(tx, passing);
  return {};
}

void put_back(Transaction& tx, Session session, bool ended) {
  tx.share_texts(session);
  const auto stored = std::make_shared<const Session>(std::move(session));
  const SessionKey key = key_of(*stored);
  if (ended) return tx.put<EndedSessionTable>(session_row(key), stored);
  tx.put<SessionTable>(session_row(key), stored);
  for_each_row(*stored, key, [&](const std::string& row) { tx.put<SessionCheckTable>(row, stored); });
}

Status destroy_session(Transaction& tx, std::string_view id) {
  const auto key = SessionKey::parse(id);
  if (!key) return {};
  if (const SessionPtr session = find_session(tx, *key)) {
    end_session(tx, session);
  } else if (const auto* ended = tx.table<EndedSessionTable>().find(session_row(*key)); ended != nullptr) {
    let_go(tx, SessionPtr(ended->value()), *key);
  }
  return {};
}

void end_sessions_on_check(Transaction& tx, std::string_view node, std::string_view check_id) {
  const std::string id = lower(check_id);
  for (const SessionPtr& session : sessions_below(tx, table_key({node, id, ""}))) {
    if (lives_on(*session, id)) end_session(tx, session);  // one without checks has a row, too
  }
}

void end_sessions_on_node(Transaction& tx, std::string_view node) {
  for (const SessionPtr& session : sessions_below(tx, table_key({node, ""}))) end_session(tx, session);
}

Status require_session(const Transaction& tx, std::string_view id) {
  if (id.empty()) return refused("missing session");
  const auto key = SessionKey::parse(id);
  return key && find_session(tx, *key) ? Status() : refused("invalid session " + base::go_quote(id));
}

std::string session_row(const SessionKey& session) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string row;
  row.reserve(2 * SessionKey::kMaxSize);
  for (const char c : session.view()) {
    const auto byte = static_cast<unsigned char>(c);
    row += kDigits[byte >> 4U];
    row += kDigits[byte & 15U];
  }
  return row;
}

std::string lock_row(const SessionKey& session, std::string_view key) {
  std::string row = session_row(session);
  row.reserve(row.size() + 1 + key.size());
  row += '/';  // no session's digits are the beginning of another row
  row += key;
  return row;
}

}  // namespace discovery::state
