#include "lib/foundation/env/stream_bridge.h"

#include <algorithm>
#include <utility>

#include "lib/foundation/base/adaptive_buffer.h"
#include "lib/foundation/base/lifetime.h"

namespace discovery::env {
namespace {

/// Bytes are copied, because the caller may free its buffers while the other loop still works.
class BridgedStream final : public Stream {
 public:
  BridgedStream(Loop& loop, std::unique_ptr<Stream> stream)
      : loop_(loop),
        remote_(stream->remote()),
        far_(std::make_unique<FarEnd>(FarEnd{loop, {}, {}, std::move(stream)})) {}
  /// The channel keeps its order, so earlier tasks still find the far end.
  ~BridgedStream() override {
    loop_.send([far = std::move(far_)] {});
  }
  BridgedStream(const BridgedStream&) = delete;
  BridgedStream& operator=(const BridgedStream&) = delete;

  void read_some(std::span<char> buffer, ReadDone done) override {
    read_done_ = std::move(done);
    auto finish = lifetime_.guard([this, buffer](const Result<std::size_t>& size) {
      if (size.ok()) far_->input.commit(*size).copy(buffer.data(), *size);
      std::exchange(read_done_, nullptr)(size);
    });
    loop_.send([&far = *far_, most = buffer.size(), finish] {
      const std::span<char> room = far.input.prepare();
      far.stream->read_some(room.first(std::min(most, room.size())),
                            [&far, finish](Result<std::size_t> size) {
                              far.loop.send_to_main(std::bind_front(finish, std::move(size)));
                            });
    });
  }

  void write(std::span<const std::string_view> pieces, WriteDone done) override {
    write_done_ = std::move(done);
    for (const std::string_view piece : pieces) far_->output += piece;
    auto finish = lifetime_.guard([this](const Status& status) {
      std::string().swap(far_->output);
      std::exchange(write_done_, nullptr)(status);
    });
    loop_.send([&far = *far_, finish] {
      const std::string_view bytes = far.output;
      far.stream->write({&bytes, 1}, [&far, finish](Status status) {
        far.loop.send_to_main(std::bind_front(finish, std::move(status)));
      });
    });
  }

  void shutdown_send() override {
    loop_.send([&far = *far_] { far.stream->shutdown_send(); });
  }
  void close() override {
    loop_.send([&far = *far_] { far.stream->close(); });
  }
  const Endpoint& remote() const override { return remote_; }

 private:
  /// Each buffer belongs to the other loop while its operation is pending.
  struct FarEnd {
    Loop& loop;
    base::AdaptiveBuffer input;
    std::string output;
    std::unique_ptr<Stream> stream;
  };

  Loop& loop_;
  const Endpoint remote_;
  std::unique_ptr<FarEnd> far_;
  ReadDone read_done_;
  WriteDone write_done_;
  base::Lifetime lifetime_;
};

}  // namespace

void bridge_to_main(Loop& loop, std::unique_ptr<Stream> stream,
                    UniqueFunction<void(std::unique_ptr<Stream>)> take) {
  if (!loop.is_main()) stream = std::make_unique<BridgedStream>(loop, std::move(stream));
  loop.send_to_main(
      [stream = std::move(stream), take = std::move(take)]() mutable { take(std::move(stream)); });
}

}  // namespace discovery::env
