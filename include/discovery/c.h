#pragma once

/// \file
/// The C API, for C11, C++17 and other languages (docs/developers/c-api.md). These rules hold for every
/// function:
///
/// - Errors: a discovery_code is returned, and discovery_last_error() has the message. Pointers must not be
///   null, except `options`, `call`, `user` and those marked optional. After a failure, `*out` is null.
/// - Ownership: arguments are copied. The caller frees `*out` with the `_free` function of its type, which
///   accepts null. Handles may be freed in any order, also after their agent. Returned pointers are borrowed.
/// - Threads: any threads may share a handle, except a pick or a txn. Free it only when no call is using it.
/// - Blocking: functions with a `call` block. In a callback they fail with DISCOVERY_FAILED_PRECONDITION.
/// - `options` is a null-terminated array of "name=value" strings. Unknown names are refused, and those
///   marked * may be repeated. Booleans are "true" or "false". Names ending in `_ms` take milliseconds.
/// - Accessors, which return no code, return 0 or null for a null handle.

// NOLINTBEGIN(modernize-*,readability-identifier-naming): this is C
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/// One of the codes below. Later releases may add more.
typedef int32_t discovery_code;
enum {
  DISCOVERY_OK = 0,
  DISCOVERY_CANCELLED = 1,            ///< the call was cancelled, or the agent has stopped
  DISCOVERY_INVALID_ARGUMENT = 2,     ///< retrying will not help
  DISCOVERY_DEADLINE_EXCEEDED = 3,    ///< timed out; nothing was changed
  DISCOVERY_NOT_FOUND = 4,            ///< the requested item does not exist
  DISCOVERY_CONFLICT = 5,             ///< a compare-and-set failed, or the lock is held
  DISCOVERY_PERMISSION_DENIED = 6,    ///< the token lacks a permission
  DISCOVERY_UNAUTHENTICATED = 7,      ///< the token does not exist
  DISCOVERY_RESOURCE_EXHAUSTED = 8,   ///< a limit was reached, or memory ran out
  DISCOVERY_FAILED_PRECONDITION = 9,  ///< the system is not in the state that the call needs
  DISCOVERY_UNAVAILABLE = 10,         ///< temporarily unavailable; retry
  DISCOVERY_NOT_LEADER = 11,          ///< the request must go to the leader
  DISCOVERY_UNKNOWN_OUTCOME = 12,     ///< a write timed out or was cancelled, and may still commit
  DISCOVERY_DATA_LOSS = 13,           ///< stored data is corrupt
  DISCOVERY_INTERNAL = 14             ///< a bug in the library
};
/// Health.
enum { DISCOVERY_PASSING = 0, DISCOVERY_WARNING = 1, DISCOVERY_CRITICAL = 2, DISCOVERY_MAINTENANCE = 3 };
/// Log levels.
enum {
  DISCOVERY_LOG_TRACE = 0,
  DISCOVERY_LOG_DEBUG = 1,
  DISCOVERY_LOG_INFO = 2,
  DISCOVERY_LOG_WARN = 3,
  DISCOVERY_LOG_ERROR = 4
};

typedef struct discovery_agent discovery_agent;                ///< a running agent
typedef struct discovery_call discovery_call;                  ///< a timeout and a way to cancel
typedef struct discovery_registration discovery_registration;  ///< a registered service
typedef struct discovery_view discovery_view;                  ///< an immutable list of instances or entries
typedef struct discovery_watch discovery_watch;                ///< a stream of views
typedef struct discovery_resolver discovery_resolver;          ///< a load balancer for one service
typedef struct discovery_pick discovery_pick;                  ///< an instance chosen for one request
typedef struct discovery_session discovery_session;            ///< a session, which the library renews
typedef struct discovery_lock discovery_lock;                  ///< a held lock or a won election
typedef struct discovery_leadership discovery_leadership;      ///< a running leader loop
typedef struct discovery_term discovery_term;                  ///< one period of leadership
typedef struct discovery_txn discovery_txn;                    ///< the operations of a transaction

/// A service instance. Only the library allocates it, and later releases may append members. None is null.
typedef struct discovery_instance {
  const char* id;
  const char* name;
  const char* node;
  const char* datacenter;
  const char* address;
  const char* const* tags;  ///< null-terminated
  const char* const* meta;  ///< "key=value" strings, null-terminated
  uint32_t port;
  uint32_t weight;
  int32_t health;
} discovery_instance;

/// A key and its value. Only the library allocates it, and later releases may append members. None is null.
typedef struct discovery_entry {
  const char* key;
  const char* session;  ///< the ID of the session that holds the key's lock, or ""
  const char* value;    ///< `value_size` bytes, followed by a zero byte
  size_t value_size;
  uint64_t flags;
  uint64_t modify_index;
} discovery_entry;

/// Receives a log line, on any thread but one at a time. It must not block, throw or call the library.
typedef void (*discovery_log_fn)(void* user, int32_t level, const char* unit, const char* message);
/// Receives a view, valid during the call, or a failure and a null view. It runs on the agent's thread or on
/// the one that frees the agent, and must not block or throw. It may free its watch.
typedef void (*discovery_watch_fn)(void* user, discovery_code code, const discovery_view* view);
/// Works while `term` is alive, on a thread of its own, and may block. `term` is valid during the call.
typedef void (*discovery_lead_fn)(void* user, const discovery_term* term);

#pragma GCC visibility push(default)

/// The library's version, as "MAJOR.MINOR.PATCH". The string is static.
const char* discovery_version(void);
/// A static string such as "invalid_argument", or "unknown".
const char* discovery_code_name(discovery_code code);
/// The message of this thread's last failure, at most 1,023 bytes. Valid until the thread's next failure.
const char* discovery_last_error(void);

/// Each function that is given this call waits up to `timeout_ms` (0: no limit). A null call means 10 s.
discovery_code discovery_call_new(uint32_t timeout_ms, discovery_call** out);
/// Cancels the current and all later uses of the call. Not for signal handlers.
void discovery_call_cancel(discovery_call* call);
void discovery_call_free(discovery_call* call);

/// Starts an agent, in remote mode by default; docs/developers/c-api.md lists the options. `environment`
/// (optional) is an array like `environ`, whose CONSUL_* variables override the options. `log` is optional.
discovery_code discovery_agent_start(const char* const* options, char* const* environment,
                                     discovery_log_fn log, void* user, discovery_agent** out);
/// Waits until the agent reaches a cluster that has a leader.
discovery_code discovery_agent_ready(discovery_agent* agent, const discovery_call* call);
/// Replaces the token, also for running watches, locks and registrations.
discovery_code discovery_agent_set_token(discovery_agent* agent, const char* token,
                                         const discovery_call* call);
/// Reads the token, certificate and configuration files again.
discovery_code discovery_agent_reload(discovery_agent* agent, const discovery_call* call);
/// Leaves the cluster for good. In remote and embedded mode it waits for changes in progress.
discovery_code discovery_agent_leave(discovery_agent* agent, const discovery_call* call);
/// The address of the `http_listen` listener, or "". Valid as long as the agent.
const char* discovery_agent_http_address(const discovery_agent* agent);
/// Stops the agent within two seconds, or when a leader's `work` returns. It does not log after this call.
void discovery_agent_free(discovery_agent* agent);

/// Registers a service. Options: id, address, port, tag*, meta* ("meta=key=value"), weight, lease_ms, token.
/// Each of check.ttl_ms*, check.http* (a URL) and check.tcp* ("host:port") adds a check, which check.id,
/// check.interval_ms, check.timeout_ms and check.deregister_after_ms then configure.
discovery_code discovery_register(discovery_agent* agent, const char* name, const char* const* options,
                                  const discovery_call* call, discovery_registration** out);
/// Updates a TTL check in the background. `output` is optional, as is `check_id` if there is one TTL check.
discovery_code discovery_registration_report(discovery_registration* registration, const char* check_id,
                                             int32_t health, const char* output);
/// Enables (non-zero) or disables maintenance mode. `reason` is optional.
discovery_code discovery_registration_maintenance(discovery_registration* registration, int32_t enable,
                                                  const char* reason, const discovery_call* call);
/// Enables maintenance mode, waits `grace_ms` and deregisters. It continues if the call ends earlier.
discovery_code discovery_registration_drain(discovery_registration* registration, uint32_t grace_ms,
                                            const discovery_call* call);
/// Deregisters the service and waits for the result.
discovery_code discovery_registration_deregister(discovery_registration* registration,
                                                 const discovery_call* call);
/// Deregisters the service in the background, if it is still registered. Call it before freeing the agent:
/// otherwise a remote agent keeps the service until its lease expires.
void discovery_registration_free(discovery_registration* registration);

/// The instances of a service. Options: passing_only (default true), tag*, near, peer, filter, and the read
/// options: token, datacenter and consistency ("default", "consistent" or "stale").
discovery_code discovery_service_find(discovery_agent* agent, const char* name, const char* const* options,
                                      const discovery_call* call, discovery_view** out);
/// Watches the instances of a service, with the same options.
discovery_code discovery_service_watch(discovery_agent* agent, const char* name, const char* const* options,
                                       discovery_watch** out);

/// The number of instances or entries.
size_t discovery_view_size(const discovery_view* view);
/// The index of the state that the view shows.
uint64_t discovery_view_index(const discovery_view* view);
/// 1 if the view is current; 0 if it is the last known state of an unreachable source.
int32_t discovery_view_live(const discovery_view* view);
/// An element, valid as long as the view. Null past the end, or if the view holds the other type.
const discovery_instance* discovery_view_instance(const discovery_view* view, size_t position);
const discovery_entry* discovery_view_entry(const discovery_view* view, size_t position);  ///< The same.
void discovery_view_free(discovery_view* view);

/// Waits for the first view, and then for the latest one after each change. The watch continues after a
/// timeout, a cancelled call or DISCOVERY_UNAVAILABLE. Only one thread can wait at a time.
discovery_code discovery_watch_next(discovery_watch* watch, const discovery_call* call, discovery_view** out);
/// Delivers the views to `callback` instead, starting with the current one.
discovery_code discovery_watch_on_change(discovery_watch* watch, discovery_watch_fn callback, void* user);
/// Ends the watch. Waits for a running callback, unless that is the caller; none runs afterwards.
void discovery_watch_free(discovery_watch* watch);

/// Watches a service and balances over it. Options: those of discovery_service_find(), eject_outliers
/// (default true), and policy: "least_loaded" (default), "round_robin", "random_choice", "smooth_weighted",
/// "weighted_random" or "consistent_hash". For retries: attempts, timeout_ms, backoff_ms, idempotent.
discovery_code discovery_resolver_new(discovery_agent* agent, const char* name, const char* const* options,
                                      discovery_resolver** out);
/// Picks an instance, or fails with DISCOVERY_UNAVAILABLE. `key` (optional) is for "consistent_hash". Blocks
/// only until the first view arrives, and so works in a watch callback if there is an instance.
discovery_code discovery_resolver_pick(discovery_resolver* resolver, const void* key, size_t key_size,
                                       const discovery_call* call, discovery_pick** out);
void discovery_resolver_free(discovery_resolver* resolver);
/// Valid as long as the pick.
const discovery_instance* discovery_pick_instance(const discovery_pick* pick);
/// Tells the policy whether the instance worked (non-zero), and the time since the pick. Call it once.
discovery_code discovery_pick_report(discovery_pick* pick, int32_t ok);
/// The same with a code. Errors such as DISCOVERY_NOT_FOUND count neither for nor against the instance.
discovery_code discovery_pick_report_code(discovery_pick* pick, discovery_code code);
/// Reports a failure unless reported, and picks again, once. DISCOVERY_UNAVAILABLE: no retry is allowed.
discovery_code discovery_pick_retry(discovery_pick* pick, const discovery_call* call, discovery_pick** out);
void discovery_pick_free(discovery_pick* pick);

/// A view with the key's entry, or an empty view if it does not exist. Takes the read options.
discovery_code discovery_kv_get(discovery_agent* agent, const char* key, const char* const* options,
                                const discovery_call* call, discovery_view** out);
/// The entries whose keys begin with `prefix`, sorted by key. Takes the read options.
discovery_code discovery_kv_list(discovery_agent* agent, const char* prefix, const char* const* options,
                                 const discovery_call* call, discovery_view** out);
/// The same with only discovery_entry::key set. The option `separator` cuts keys after its next occurrence.
discovery_code discovery_kv_keys(discovery_agent* agent, const char* prefix, const char* const* options,
                                 const discovery_call* call, discovery_view** out);
/// Sets a key. `value` may be null if `size` is 0. Options: token, datacenter, flags, and cas: the
/// modify_index that the key must have (0: it must not exist), or else the result is DISCOVERY_CONFLICT.
discovery_code discovery_kv_put(discovery_agent* agent, const char* key, const void* value, size_t size,
                                const char* const* options, const discovery_call* call);
/// Deletes a key, which need not exist. Options: token, datacenter, cas, and recurse (the key is a prefix).
discovery_code discovery_kv_delete(discovery_agent* agent, const char* key, const char* const* options,
                                   const discovery_call* call);
/// Watches the result of discovery_kv_get().
discovery_code discovery_kv_watch(discovery_agent* agent, const char* key, const char* const* options,
                                  discovery_watch** out);
/// Watches the result of discovery_kv_list().
discovery_code discovery_kv_watch_prefix(discovery_agent* agent, const char* prefix,
                                         const char* const* options, discovery_watch** out);

discovery_code discovery_txn_new(discovery_txn** out);
/// These add an operation, as discovery_kv_put() and discovery_kv_delete() but without token and datacenter.
discovery_code discovery_txn_put(discovery_txn* txn, const char* key, const void* value, size_t size,
                                 const char* const* options);
discovery_code discovery_txn_delete(discovery_txn* txn, const char* key, const char* const* options);
/// These add a condition: the key has this modify_index (0: it is absent), or this session holds it.
discovery_code discovery_txn_require_index(discovery_txn* txn, const char* key, uint64_t modify_index);
discovery_code discovery_txn_require_session(discovery_txn* txn, const char* key, const char* session);
/// Applies all operations or, with DISCOVERY_CONFLICT, none. Options: token, datacenter.
discovery_code discovery_kv_commit(discovery_agent* agent, const discovery_txn* txn,
                                   const char* const* options, const discovery_call* call);
void discovery_txn_free(discovery_txn* txn);

/// Options: name, ttl_ms, lock_delay_ms, delete_keys, outlive_agent, node, token, datacenter.
discovery_code discovery_session_open(discovery_agent* agent, const char* const* options,
                                      const discovery_call* call, discovery_session** out);
/// A UUID, valid as long as the handle.
const char* discovery_session_id(const discovery_session* session);
/// 1 while the session can be trusted, otherwise 0.
int32_t discovery_session_alive(const discovery_session* session);
/// Ends the session now. Its locks are lost.
discovery_code discovery_session_close(discovery_session* session, const discovery_call* call);
/// The session ends in the background once its locks are freed too.
void discovery_session_free(discovery_session* session);

/// Waits until the session holds the lock. The key then contains `value`, which may be null if `size` is 0.
discovery_code discovery_lock_acquire(discovery_session* session, const char* key, const void* value,
                                      size_t size, const discovery_call* call, discovery_lock** out);
/// The same, but fails with DISCOVERY_CONFLICT if the lock is not free.
discovery_code discovery_lock_try_acquire(discovery_session* session, const char* key, const void* value,
                                          size_t size, const discovery_call* call, discovery_lock** out);
/// The fencing token: greater than that of every earlier holder.
uint64_t discovery_lock_fence(const discovery_lock* lock);
/// 1 while the lock can be trusted, otherwise 0.
int32_t discovery_lock_alive(const discovery_lock* lock);
/// Returns DISCOVERY_OK once the lock is lost or released.
discovery_code discovery_lock_wait_lost(discovery_lock* lock, const discovery_call* call);
/// Releases the lock and waits for the result. DISCOVERY_NOT_FOUND: it was already lost.
discovery_code discovery_lock_release(discovery_lock* lock, const discovery_call* call);
/// Releases the lock in the background, if it is still held.
void discovery_lock_free(discovery_lock* lock);

/// Waits until this candidate is elected. It leads as long as it holds the lock, and observers see `value`.
discovery_code discovery_election_campaign(discovery_session* session, const char* key, const void* value,
                                           size_t size, const discovery_call* call, discovery_lock** out);
/// Watches the leader: each view is empty or has one entry, whose modify_index is the leader's fence. Takes
/// the read options.
discovery_code discovery_election_observe(discovery_agent* agent, const char* key, const char* const* options,
                                          discovery_watch** out);

/// Calls `work` for each term. Options: value, ttl_ms, lock_delay_ms, fast_failover, node, token, datacenter.
discovery_code discovery_lead(discovery_agent* agent, const char* key, const char* const* options,
                              discovery_lead_fn work, void* user, discovery_leadership** out);
void discovery_leadership_stop(discovery_leadership* leadership);  ///< Ends the term and the loop.
/// Waits for the loop's end. Returns DISCOVERY_OK after a stop, or else the error that ended it.
discovery_code discovery_leadership_wait(discovery_leadership* leadership, const discovery_call* call);
/// Stops the loop. Waits for `work` and the handover, except in `work` or a callback.
void discovery_leadership_free(discovery_leadership* leadership);
uint64_t discovery_term_fence(const discovery_term* term);       ///< The fencing token.
const char* discovery_term_session(const discovery_term* term);  ///< The session that holds the key.
/// Sleeps, at most until the term ends. Returns 1 if it is still alive; 0 ms only checks.
int32_t discovery_term_sleep(const discovery_term* term, uint32_t duration_ms);
/// A call with a timeout of 10 s that is cancelled when the term ends.
const discovery_call* discovery_term_call(const discovery_term* term);

/// Prometheus text of the agent and of `resolvers` (optional), a null-terminated array.
discovery_code discovery_agent_metrics(discovery_agent* agent, discovery_resolver* const* resolvers,
                                       const discovery_call* call, char** out);
void discovery_text_free(char* text);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif
// NOLINTEND(modernize-*,readability-identifier-naming)
