// The ABI of discovery/c.h. Released lines never change: only add to this file. tests/install/c_api.sh
// compares the functions with those that the shared libraries export.

#include <cstddef>
#include <string>
#include <type_traits>

#include <catch2/catch.hpp>

#include <discovery/c.h>
#include <discovery/env.h>
#include <discovery/instance.h>
#include <discovery/status.h>

namespace discovery::c_abi {

using Options = const char* const*;
using Limits = const discovery_call*;

#define PIN(name, ...) static_assert(std::is_same_v<decltype(name), __VA_ARGS__>)
PIN(discovery_version, const char*());
PIN(discovery_code_name, const char*(int32_t));
PIN(discovery_last_error, const char*());
PIN(discovery_call_new, int32_t(uint32_t, discovery_call**));
PIN(discovery_call_cancel, void(discovery_call*));
PIN(discovery_call_free, void(discovery_call*));
PIN(discovery_agent_start, int32_t(Options, char* const*, discovery_log_fn, void*, discovery_agent**));
PIN(discovery_agent_ready, int32_t(discovery_agent*, Limits));
PIN(discovery_agent_leave, int32_t(discovery_agent*, Limits));
PIN(discovery_agent_set_token, int32_t(discovery_agent*, const char*, Limits));
PIN(discovery_agent_reload, int32_t(discovery_agent*, Limits));
PIN(discovery_agent_http_address, const char*(const discovery_agent*));
PIN(discovery_agent_free, void(discovery_agent*));
PIN(discovery_register, int32_t(discovery_agent*, const char*, Options, Limits, discovery_registration**));
PIN(discovery_registration_report, int32_t(discovery_registration*, const char*, int32_t, const char*));
PIN(discovery_registration_maintenance, int32_t(discovery_registration*, int32_t, const char*, Limits));
PIN(discovery_registration_drain, int32_t(discovery_registration*, uint32_t, Limits));
PIN(discovery_registration_deregister, int32_t(discovery_registration*, Limits));
PIN(discovery_registration_free, void(discovery_registration*));
PIN(discovery_service_find, int32_t(discovery_agent*, const char*, Options, Limits, discovery_view**));
PIN(discovery_service_watch, int32_t(discovery_agent*, const char*, Options, discovery_watch**));
PIN(discovery_view_size, size_t(const discovery_view*));
PIN(discovery_view_index, uint64_t(const discovery_view*));
PIN(discovery_view_live, int32_t(const discovery_view*));
PIN(discovery_view_instance, const discovery_instance*(const discovery_view*, size_t));
PIN(discovery_view_entry, const discovery_entry*(const discovery_view*, size_t));
PIN(discovery_view_free, void(discovery_view*));
PIN(discovery_watch_next, int32_t(discovery_watch*, Limits, discovery_view**));
PIN(discovery_watch_on_change, int32_t(discovery_watch*, discovery_watch_fn, void*));
PIN(discovery_watch_free, void(discovery_watch*));
PIN(discovery_resolver_new, int32_t(discovery_agent*, const char*, Options, discovery_resolver**));
PIN(discovery_resolver_pick, int32_t(discovery_resolver*, const void*, size_t, Limits, discovery_pick**));
PIN(discovery_resolver_free, void(discovery_resolver*));
PIN(discovery_pick_instance, const discovery_instance*(const discovery_pick*));
PIN(discovery_pick_report, int32_t(discovery_pick*, int32_t));
PIN(discovery_pick_free, void(discovery_pick*));
PIN(discovery_kv_get, int32_t(discovery_agent*, const char*, Options, Limits, discovery_view**));
PIN(discovery_kv_list, int32_t(discovery_agent*, const char*, Options, Limits, discovery_view**));
PIN(discovery_kv_keys, int32_t(discovery_agent*, const char*, Options, Limits, discovery_view**));
PIN(discovery_kv_put, int32_t(discovery_agent*, const char*, const void*, size_t, Options, Limits));
PIN(discovery_kv_delete, int32_t(discovery_agent*, const char*, Options, Limits));
PIN(discovery_kv_watch, int32_t(discovery_agent*, const char*, Options, discovery_watch**));
PIN(discovery_kv_watch_prefix, int32_t(discovery_agent*, const char*, Options, discovery_watch**));
PIN(discovery_session_open, int32_t(discovery_agent*, Options, Limits, discovery_session**));
PIN(discovery_session_id, const char*(const discovery_session*));
PIN(discovery_session_alive, int32_t(const discovery_session*));
PIN(discovery_session_close, int32_t(discovery_session*, Limits));
PIN(discovery_session_free, void(discovery_session*));
PIN(discovery_lock_acquire,
    int32_t(discovery_session*, const char*, const void*, size_t, Limits, discovery_lock**));
PIN(discovery_lock_try_acquire,
    int32_t(discovery_session*, const char*, const void*, size_t, Limits, discovery_lock**));
PIN(discovery_lock_fence, uint64_t(const discovery_lock*));
PIN(discovery_lock_alive, int32_t(const discovery_lock*));
PIN(discovery_lock_wait_lost, int32_t(discovery_lock*, Limits));
PIN(discovery_lock_release, int32_t(discovery_lock*, Limits));
PIN(discovery_lock_free, void(discovery_lock*));
PIN(discovery_election_campaign,
    int32_t(discovery_session*, const char*, const void*, size_t, Limits, discovery_lock**));
PIN(discovery_election_observe, int32_t(discovery_agent*, const char*, Options, discovery_watch**));
PIN(discovery_agent_metrics, int32_t(discovery_agent*, discovery_resolver* const*, Limits, char**));
PIN(discovery_text_free, void(char*));
PIN(discovery_pick_report_code, int32_t(discovery_pick*, int32_t));
PIN(discovery_pick_retry, int32_t(discovery_pick*, Limits, discovery_pick**));
PIN(discovery_txn_new, int32_t(discovery_txn**));
PIN(discovery_txn_put, int32_t(discovery_txn*, const char*, const void*, size_t, Options));
PIN(discovery_txn_delete, int32_t(discovery_txn*, const char*, Options));
PIN(discovery_txn_require_index, int32_t(discovery_txn*, const char*, uint64_t));
PIN(discovery_txn_require_session, int32_t(discovery_txn*, const char*, const char*));
PIN(discovery_txn_free, void(discovery_txn*));
PIN(discovery_kv_commit, int32_t(discovery_agent*, const discovery_txn*, Options, Limits));
PIN(discovery_lead,
    int32_t(discovery_agent*, const char*, Options, discovery_lead_fn, void*, discovery_leadership**));
PIN(discovery_leadership_stop, void(discovery_leadership*));
PIN(discovery_leadership_wait, int32_t(discovery_leadership*, Limits));
PIN(discovery_leadership_free, void(discovery_leadership*));
PIN(discovery_term_fence, uint64_t(const discovery_term*));
PIN(discovery_term_session, const char*(const discovery_term*));
PIN(discovery_term_sleep, int32_t(const discovery_term*, uint32_t));
PIN(discovery_term_call, Limits(const discovery_term*));
#undef PIN

static_assert(std::is_same_v<discovery_lead_fn, void (*)(void*, const discovery_term*)>);
static_assert(std::is_same_v<discovery_log_fn, void (*)(void*, int32_t, const char*, const char*)>);
static_assert(std::is_same_v<discovery_watch_fn, void (*)(void*, int32_t, const discovery_view*)>);

static_assert(DISCOVERY_OK == 0);
static_assert(DISCOVERY_CANCELLED == 1);
static_assert(DISCOVERY_INVALID_ARGUMENT == 2);
static_assert(DISCOVERY_DEADLINE_EXCEEDED == 3);
static_assert(DISCOVERY_NOT_FOUND == 4);
static_assert(DISCOVERY_CONFLICT == 5);
static_assert(DISCOVERY_PERMISSION_DENIED == 6);
static_assert(DISCOVERY_UNAUTHENTICATED == 7);
static_assert(DISCOVERY_RESOURCE_EXHAUSTED == 8);
static_assert(DISCOVERY_FAILED_PRECONDITION == 9);
static_assert(DISCOVERY_UNAVAILABLE == 10);
static_assert(DISCOVERY_NOT_LEADER == 11);
static_assert(DISCOVERY_UNKNOWN_OUTCOME == 12);
static_assert(DISCOVERY_DATA_LOSS == 13);
static_assert(DISCOVERY_INTERNAL == 14);
static_assert(DISCOVERY_PASSING == 0);
static_assert(DISCOVERY_WARNING == 1);
static_assert(DISCOVERY_CRITICAL == 2);
static_assert(DISCOVERY_MAINTENANCE == 3);
static_assert(DISCOVERY_LOG_TRACE == 0);
static_assert(DISCOVERY_LOG_DEBUG == 1);
static_assert(DISCOVERY_LOG_INFO == 2);
static_assert(DISCOVERY_LOG_WARN == 3);
static_assert(DISCOVERY_LOG_ERROR == 4);

#define MEMBER(record, name, type, offset) \
  static_assert(std::is_same_v<decltype(record::name), type> && offsetof(record, name) == (offset))
constexpr std::size_t kWord = sizeof(void*);
MEMBER(discovery_instance, id, const char*, 0);
MEMBER(discovery_instance, name, const char*, 1 * kWord);
MEMBER(discovery_instance, node, const char*, 2 * kWord);
MEMBER(discovery_instance, datacenter, const char*, 3 * kWord);
MEMBER(discovery_instance, address, const char*, 4 * kWord);
MEMBER(discovery_instance, tags, Options, 5 * kWord);
MEMBER(discovery_instance, meta, Options, 6 * kWord);
MEMBER(discovery_instance, port, uint32_t, 7 * kWord);
MEMBER(discovery_instance, weight, uint32_t, 7 * kWord + 4);
MEMBER(discovery_instance, health, int32_t, 7 * kWord + 8);
MEMBER(discovery_entry, key, const char*, 0);
MEMBER(discovery_entry, session, const char*, kWord);
MEMBER(discovery_entry, value, const char*, 2 * kWord);
MEMBER(discovery_entry, value_size, size_t, 3 * kWord);
MEMBER(discovery_entry, flags, uint64_t, 4 * kWord);
MEMBER(discovery_entry, modify_index, uint64_t, 4 * kWord + 8);
#undef MEMBER

// The implementation converts these enumerations by value.
static_assert(static_cast<int>(Code::kOk) == DISCOVERY_OK);
static_assert(static_cast<int>(Code::kCancelled) == DISCOVERY_CANCELLED);
static_assert(static_cast<int>(Code::kInvalidArgument) == DISCOVERY_INVALID_ARGUMENT);
static_assert(static_cast<int>(Code::kDeadlineExceeded) == DISCOVERY_DEADLINE_EXCEEDED);
static_assert(static_cast<int>(Code::kNotFound) == DISCOVERY_NOT_FOUND);
static_assert(static_cast<int>(Code::kConflict) == DISCOVERY_CONFLICT);
static_assert(static_cast<int>(Code::kPermissionDenied) == DISCOVERY_PERMISSION_DENIED);
static_assert(static_cast<int>(Code::kUnauthenticated) == DISCOVERY_UNAUTHENTICATED);
static_assert(static_cast<int>(Code::kResourceExhausted) == DISCOVERY_RESOURCE_EXHAUSTED);
static_assert(static_cast<int>(Code::kFailedPrecondition) == DISCOVERY_FAILED_PRECONDITION);
static_assert(static_cast<int>(Code::kUnavailable) == DISCOVERY_UNAVAILABLE);
static_assert(static_cast<int>(Code::kNotLeader) == DISCOVERY_NOT_LEADER);
static_assert(static_cast<int>(Code::kUnknownOutcome) == DISCOVERY_UNKNOWN_OUTCOME);
static_assert(static_cast<int>(Code::kDataLoss) == DISCOVERY_DATA_LOSS);
static_assert(static_cast<int>(Code::kInternal) == DISCOVERY_INTERNAL);
static_assert(static_cast<int>(Health::kPassing) == DISCOVERY_PASSING);
static_assert(static_cast<int>(Health::kWarning) == DISCOVERY_WARNING);
static_assert(static_cast<int>(Health::kCritical) == DISCOVERY_CRITICAL);
static_assert(static_cast<int>(Health::kMaintenance) == DISCOVERY_MAINTENANCE);
static_assert(static_cast<int>(Level::kTrace) == DISCOVERY_LOG_TRACE);
static_assert(static_cast<int>(Level::kDebug) == DISCOVERY_LOG_DEBUG);
static_assert(static_cast<int>(Level::kInfo) == DISCOVERY_LOG_INFO);
static_assert(static_cast<int>(Level::kWarn) == DISCOVERY_LOG_WARN);
static_assert(static_cast<int>(Level::kError) == DISCOVERY_LOG_ERROR);

TEST_CASE("codes have stable names") {
  std::string names;
  for (discovery_code code = -1; code <= 15; ++code) names += std::string(discovery_code_name(code)) + ' ';
  CHECK(names ==
        "unknown ok cancelled invalid_argument deadline_exceeded not_found conflict permission_denied "
        "unauthenticated resource_exhausted failed_precondition unavailable not_leader unknown_outcome "
        "data_loss internal unknown ");
}

}  // namespace discovery::c_abi
