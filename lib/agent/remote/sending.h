#pragma once

#include <algorithm>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/agent/remote/connections.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::remote {

/// One request, from its place in a queue through connecting and retries to its Ending. Threads: the loop's.
class Connections::Sending final : public Ticket {
 public:
  Sending(Connections& pool, Request&& request, Done done)
      : pool_(pool), request_(std::move(request)), done_(std::move(done)), timer_(pool.env_.make_timer()) {
    request_.message.keep_alive = true;
  }
  ~Sending() override { leave(); }

  bool sent() const noexcept override { return sent_; }
  void give_up() override;
  /// Whether it awaits the response of an agent that is no longer in use, and may be sent again.
  bool is_stranded() const noexcept {
    return connection_ && agent_ != pool_.current_ &&
           (request_.traffic != Traffic::kRegistration || request_.message.method == "GET");
  }
  Duration began() const noexcept { return began_; }
  base::Lifetime::Token token() const { return lifetime_.token(); }

  /// Ends it from the loop, before it has begun.
  void fail_later(Status why);
  void queue();
  void begin();
  void interrupt(const Status& why, bool may_ask_again) { end({why, sent_, may_ask_again}); }

 private:
  Duration now() const { return pool_.env_.clock().monotonic(); }
  Duration left() const { return std::max(deadline_ - now(), Duration(1)); }
  const ServerUrl& url() const { return pool_.url(agent_); }

  bool is_urgent() const;
  bool changes_service() const { return request_.must_not_arrive_late || !request_.service.empty(); }
  void start_timer();
  std::string where() const;
  /// What is left is shared among the URLs that are left. A very short timeout must not cause a failover.
  Duration connect_timeout() const;
  void dial_first();
  void dial();
  void on_connected(Result<std::unique_ptr<env::Stream>> stream);
  void on_unreachable(const Status& why);
  /// After a failure: see Connections::avoid().
  void avoid_if_probed();
  void ask_on_kept();
  void note_sent();
  Status encode(http1::EncodedRequest& into);
  /// Uses a connection that already carries sessions, if one is free and not full.
  void ask_on_bound();
  void ask();
  void on_response(Result<http1::ClientResponse> response);
  void ask_on_stream();
  void on_stream_failure(const Status& why);
  void accept(http1::ClientResponse&& response);
  /// The program's extra calls may have caused a failure: allows fewer of them, and tries again.
  void give_way();
  /// Starts again from the front of the queue, with the same deadline.
  void requeue();
  void fail_too_long();
  void fail(const Status& why) { end({why, sent_}); }

  void end(Ending&& ending);
  /// Gives up its place and its connection.
  void leave();

  Connections& pool_;
  Request request_;
  Done done_;
  std::unique_ptr<env::Timer> timer_;
  std::unique_ptr<env::Timer> pause_;
  std::list<Sending*>* list_ = nullptr;  // where it stands
  std::list<Sending*>::iterator place_{};
  Duration began_{};
  Duration deadline_{};
  AgentAddress agent_;  // without an address while it dials
  std::size_t tried_ = 0;
  int refusals_ = 0;
  Status failure_;
  bool extra_ = false;  // it began beyond Lane::limit
  bool reused_ = false;
  bool sent_ = false;
  bool sent_before_ = false;  // on an earlier connection
  http1::EncodedRequest encoded_;
  std::unique_ptr<Connector::Attempt> attempt_;
  std::optional<Multiplexer::Stream> stream_;
  std::unique_ptr<http1::ClientConnection> connection_;
  base::Lifetime lifetime_;
};

}  // namespace discovery::remote
