#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "lib/agent/remote/decoding.h"
#include "lib/agent/remote/watch_stream.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::remote {

/// One watch on the stream: turns its lines into results, in order.
///
/// Threads: the loop's. Blocks: never. The observer may destroy it in any call.
class Subscription final : private WatchStream::Listener {
 public:
  struct Update {
    Meta meta;
    std::shared_ptr<const model::SharedAnswer> result;
    std::shared_ptr<const std::string> json;  ///< of the result; null after edits, unless it was asked for
    bool edited = false;                      ///< it differs from the previous one by edits
    bool whole = false;                       ///< it was sent whole
    bool first = false;                       ///< since start()
  };

  class Observer {
   public:
    virtual void on_update(Update update) = 0;
    /// After kUnavailable the watch goes on, unless it has `ended`.
    virtual void on_failure(const Status& why, bool ended) = 0;
    /// As those of WatchStream::Listener. After on_lost(), start() resumes the watch.
    virtual void on_lost(const Status& why) = 0;
    virtual void on_declined() = 0;

   protected:
    ~Observer() = default;
  };

  struct Spec {
    std::shared_ptr<const model::Query> query;
    std::string target;
    std::string token;
    std::size_t max_json = 0;  ///< Update::json is maintained for results of up to this size
    bool has_result = false;   ///< the observer shows a live result from another source
  };

  /// If decoding falls behind by more lines, the watch starts over.
  static constexpr std::size_t kMaxBacklog = 256;

  Subscription(WatchStream& stream, Decoding& decoding, Spec spec, Observer& observer);
  ~Subscription();
  Subscription(const Subscription&) = delete;
  Subscription& operator=(const Subscription&) = delete;

  void start();

 private:
  void on_line(StreamLine line) override;
  void on_lost(const Status& why) override;
  void on_declined() override;

  void stop();
  void process();
  void on_decoded(const StreamLine& line, Result<std::shared_ptr<const model::SharedAnswer>> decoded);

  WatchStream& stream_;
  Decoding& decoding_;
  const Spec spec_;
  Observer& observer_;
  std::uint64_t number_ = 0;  // on the stream; 0: none
  std::list<StreamLine> backlog_;
  bool decoding_line_ = false;
  bool processing_ = false;
  bool first_ = true;

  std::string version_;
  std::shared_ptr<const model::SharedAnswer> result_;
  std::shared_ptr<const std::string> json_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
