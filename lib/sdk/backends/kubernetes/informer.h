#pragma once

#include <string>

#include "lib/sdk/backends/driver/records.h"
#include "lib/sdk/backends/kubernetes/api_client.h"
#include "lib/sdk/backends/kubernetes/message.h"

namespace discovery::backends::kubernetes {

/// Objects of one kind in one namespace.
struct Collection {
  std::string api;  ///< "/api/v1" or "/apis/GROUP/VERSION"
  std::string name_space;
  std::string resource;           ///< "leases"
  std::string selector{};         ///< a parameter of the query, percent-encoded; empty: all
  bool may_be_forbidden = false;  ///< as in ApiRequest

  std::string path() const { return api + "/namespaces/" + name_space + "/" + resource; }
  /// Only the object of that name.
  Collection named(const std::string& name) const {
    return {api, name_space, resource, "fieldSelector=metadata.name%3D" + name, may_be_forbidden};
  }
};

/// Lists a collection page by page, and watches it from there
/// (https://kubernetes.io/docs/reference/using-api/api-concepts/#efficient-detection-of-changes). After a 410
/// or any other break it lists again; after throttling it resumes. Records are named by their objects' names.
class Informer {
 public:
  /// The references outlive it.
  Informer(ApiClient& client, Collection collection, Reading reading, RecordObserver<Message>& observer);

  /// Starts again with a listing. Not inside a call to the observer.
  void list();
  /// See Follower::when_following().
  void when_following(UniqueFunction<void()> then) { on_following_ = std::move(then); }

 private:
  void read_page(std::string_view token);
  void on_page(const Result<std::string>& body);
  void watch();
  /// Returns whether the watch goes on.
  bool on_events(std::string_view bytes);
  Status on_event(std::string_view bytes);
  void on_watch_ended(const Status& result);
  void resume_later(const Status& cause);
  void on_accepted();
  std::string what(const char* verb) const;

  ApiClient& client_;
  const Collection collection_;
  const Reading reading_;
  RecordObserver<Message>& observer_;
  Index version_ = 0;      // of the listing, and then of the last event
  std::size_t bytes_ = 0;  // listed, and then added by the watch
  EventSplitter events_;
  Status watch_failure_;
  Duration watched_at_{};
  Duration event_pause_{};    // what an ERROR event has asked for
  Duration throttled_for_{};  // since the last watch that was accepted
  base::RetryState throttling_;
  UniqueFunction<void()> on_following_;
  const std::unique_ptr<env::Timer> resumption_;
  Resync resync_;
  FollowerPtr request_;
};

}  // namespace discovery::backends::kubernetes
