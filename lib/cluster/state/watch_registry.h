#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include <absl/container/inlined_vector.h>

#include <discovery/types.h>

#include "lib/model/catalog/records.h"
#include "lib/model/kv/session.h"

namespace discovery::state {

/// What a query may depend on, and a commit may change. Names are in lower case where the tables' keys are.
enum class Topic : std::uint8_t {
  kNodes,           ///< the set of nodes, or any node's record
  kServices,        ///< the set of instances, or any instance's record
  kChecks,          ///< any check
  kService,         ///< one service: its instances, their nodes, and all checks that count for them
  kMeshService,     ///< who speaks for one service in the mesh
  kNode,            ///< one node's record and its instances
  kNodeChecks,      ///< one node's checks
  kServiceChecks,   ///< the checks of one service's instances
  kCheckState,      ///< the checks in one state
  kCoordinates,     ///< any coordinate
  kSessions,        ///< any session
  kSession,         ///< one session, by its key
  kNodeSessions,    ///< one node's sessions
  kAuthority,       ///< whom the mesh trusts
  kConfig,          ///< configuration entries: all ("") , those of a kind, or one; see config_subject()
  kVirtualAddress,  ///< the address that stands for one service in the mesh
  kGateway,         ///< what one gateway leads to, or any ("")
  kGatewaysTo,      ///< the gateways that lead to one service; "": one has ceased to lead to any service
  kQueries,         ///< any prepared query
  kAutopilot,       ///< how the servers are looked after
  kFederation,      ///< what datacenters say of their gateways
  kPeerings,        ///< what is known of other clusters
  kAcl,             ///< anything of who may do what
  kKey,             ///< one key of the KV store
  kKeyPrefix,       ///< all keys that start with a prefix; in a commit: all such keys were deleted
};

/// One thing that is watched or was changed.
struct Subject {
  Topic topic;
  std::string name;  ///< empty for topics of a whole table
  friend bool operator==(const Subject&, const Subject&) = default;
  friend auto operator<=>(const Subject&, const Subject&) = default;
};

/// The subjects of one query or one commit; duplicates do no harm.
class Touched {
 public:
  void add(Topic topic, std::string_view name = {});
  /// Makes room for so many.
  void reserve(std::size_t count) { subjects_.reserve(count); }
  bool empty() const noexcept { return subjects_.empty(); }
  auto begin() const noexcept { return subjects_.begin(); }
  auto end() const noexcept { return subjects_.end(); }

 private:
  std::vector<Subject> subjects_;
};

/// What a commit leaves to be done by those who keep time, since the state has no clock.
struct Aftermath {
  /// A key that a session lost by its end, and for how long nobody may lock it.
  struct LockDelay {
    std::string key;
    Duration delay;
  };

  /// A check whose state is another one now.
  struct CheckMove {
    model::CheckPtr before;  ///< null: it is new
    model::CheckPtr after;   ///< null: it has gone
  };

  /// A key that has another holder, or none.
  struct LockMove {
    std::string key;
    bool held;
  };

  std::vector<CheckMove> moved;          ///< checks; new ones that are passing are none
  std::vector<model::SessionPtr> made;   ///< sessions that began
  std::vector<model::SessionPtr> ended;  ///< sessions that ended
  std::vector<LockMove> locks;
  std::vector<LockDelay> delays;
  std::size_t keys_to_let_go = SIZE_MAX;  ///< how many more the sessions that end may let go of
  bool keys_left = false;                 ///< there are more than one command lets go: see destroy_session()
  bool buried = false;                    ///< there is a new tombstone
};

// --- watch registry ----------------------------------------------------------------------------------------

/// Somebody who wants to know when one of its subjects was changed.
class Watcher {
 public:
  virtual ~Watcher() = default;
  /// A commit changed at least one subject. Called once a commit, after the new version can be read. It may
  /// cancel any subscription, its own too, and must not subscribe.
  virtual void on_touched() = 0;

 private:
  friend class WatchRegistry;
  bool counted_ = false;  ///< only while duplicates are sorted out
};

/// Who is told about which changes: a commit reaches exactly the watchers of the subjects that it touched. A
/// key of the KV store reaches the watchers of the key and of every prefix of it; a deleted prefix those of
/// every key and prefix below it too. The cost of a commit follows what it touched, not how much is watched.
/// Threads: one, the writer's.
class WatchRegistry {
 public:
  class Subscription;

  WatchRegistry() = default;
  ~WatchRegistry();
  WatchRegistry(const WatchRegistry&) = delete;
  WatchRegistry& operator=(const WatchRegistry&) = delete;

  /// Tells `watcher` of changes of these subjects until the subscription goes; both must outlive it.
  Subscription subscribe(const Touched& subjects, Watcher& watcher);

  /// Tells the watchers of what a commit touched.
  void notify(const Touched& touched);

  /// Tells all watchers: nothing is as it was.
  void notify_all();

  /// How many subjects are watched.
  std::size_t size() const noexcept;

 private:
  struct List;
  struct Link {
    Link* previous;
    Link* next;
    Watcher* watcher;  ///< null in a list's head
    const List* list;
  };
  /// Those who watch one subject.
  struct List {
    explicit List(Subject of) : subject(std::move(of)) {}
    List(const List&) = delete;
    List& operator=(const List&) = delete;

    const Subject subject;
    mutable Link head{&head, &head, nullptr, this};
  };
  struct ByName {
    using is_transparent = void;
    static std::string_view name(const List& list) noexcept { return list.subject.name; }
    static std::string_view name(std::string_view text) noexcept { return text; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const noexcept {
      return name(a) < name(b);
    }
  };
  using Ordered = std::set<List, ByName>;
  struct SameSubject {
    using is_transparent = void;
    static const Subject& of(const List& list) noexcept { return list.subject; }
    static const Subject& of(const Subject& subject) noexcept { return subject; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const noexcept {
      return of(a) == of(b);
    }
    template <class A>
    std::size_t operator()(const A& a) const noexcept {
      return std::hash<std::string>()(of(a).name) * 31 + static_cast<std::size_t>(of(a).topic);
    }
  };
  using Unordered = std::unordered_set<List, SameSubject, SameSubject>;

  void tell();
  const List& list_of(const Subject& subject);
  void remove(Link& link);
  static void collect(const List& list, std::vector<Watcher*>& out);
  void collect_prefixes_of(std::string_view key, std::vector<Watcher*>& out) const;
  static void collect_below(const Ordered& lists, std::string_view prefix, std::vector<Watcher*>& out);

  Unordered tables_;
  Ordered keys_;
  Ordered prefixes_;
  std::map<std::size_t, std::size_t> prefix_lengths_;  ///< how many watched prefixes have which length
  std::vector<Watcher*> notifying_;                    ///< who is still to be told, while notify() runs

 public:
  /// A watcher's entries; ends with it. Move-only.
  class Subscription {
   public:
    Subscription() = default;
    Subscription(Subscription&& other) noexcept
        : registry_(other.registry_), links_(std::exchange(other.links_, {})) {}
    Subscription& operator=(Subscription&& other) noexcept {
      std::swap(registry_, other.registry_);
      std::swap(links_, other.links_);
      return *this;
    }
    ~Subscription();

   private:
    friend class WatchRegistry;
    WatchRegistry* registry_ = nullptr;
    absl::InlinedVector<std::unique_ptr<Link>, 1> links_;  // most watch one thing
  };
};

}  // namespace discovery::state
