#include "lib/agent/stack/program_backend.h"

namespace discovery::node {

class ProgramBackend::TokenWatch final : public model::WatchHandle {
 public:
  TokenWatch(ProgramBackend& owner, model::Query query, model::Read read, model::Sink& sink)
      : owner_(owner), query_(std::move(query)), read_(std::move(read)), sink_(sink) {
    restart();
    position_ = owner_.watches_.insert(owner_.watches_.end(), this);
  }
  ~TokenWatch() override { owner_.watches_.erase(position_); }
  TokenWatch(const TokenWatch&) = delete;
  TokenWatch& operator=(const TokenWatch&) = delete;

  void restart() {
    read_.call.token = owner_.token_;
    handle_ = owner_.backend_.watch(query_, read_, sink_);
  }

 private:
  ProgramBackend& owner_;
  const model::Query query_;
  model::Read read_;
  model::Sink& sink_;
  std::unique_ptr<model::WatchHandle> handle_;
  std::list<TokenWatch*>::iterator position_;
};

bool ProgramBackend::set_token(const std::string& token) {
  if (token == token_) return false;
  token_ = token;
  for (TokenWatch* running : watches_) running->restart();
  return true;
}

Async<model::Outcome> ProgramBackend::apply(model::Command command, Call call) {
  if (call.token.empty()) call.token = token_;
  return backend_.apply(std::move(command), std::move(call));
}

Async<model::Answer> ProgramBackend::query(model::Query query, model::Read read) {
  const bool may_outlast_token = read.call.token.empty() && read.min_index > 0;
  if (read.call.token.empty()) read.call.token = token_;
  if (!may_outlast_token) return backend_.query(std::move(query), std::move(read));
  return Async<model::Answer>::pending(
      [this, query = std::move(query), read = std::move(read)](Async<model::Answer>::Callback done) mutable {
        backend_.query(query, read)
            .then([this, query, read, done = std::move(done)](Result<model::Answer> answer) mutable {
              if (!acl::is_denial(answer.status()) || read.call.token == token_)
                return done(std::move(answer));
              read.call.token.clear();
              this->query(std::move(query), std::move(read)).then(std::move(done));
            });
      });
}

Async<model::SessionPtr> ProgramBackend::renew_session(std::string id, Call call) {
  if (call.token.empty()) call.token = token_;
  return backend_.renew_session(std::move(id), std::move(call));
}

std::unique_ptr<model::WatchHandle> ProgramBackend::watch(model::Query query, model::Read read,
                                                          model::Sink& sink) {
  if (!read.call.token.empty()) return backend_.watch(std::move(query), std::move(read), sink);
  return std::make_unique<TokenWatch>(*this, std::move(query), std::move(read), sink);
}

}  // namespace discovery::node
