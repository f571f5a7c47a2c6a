#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <discovery/async.h>
#include <discovery/status.h>

#include "lib/agent/remote/answers.h"
#include "lib/foundation/env/env.h"
#include "lib/model/answer.h"
#include "lib/model/list_edit.h"
#include "lib/model/query.h"

namespace discovery::remote {

/// Decodes answers: short ones at once, long ones off the loop. Threads: the loop's.
class Decoding {
 public:
  using Done = UniqueFunction<void(Result<std::shared_ptr<const model::SharedAnswer>>)>;

  /// Longer bodies keep the loop for more than about 200 us.
  static constexpr std::size_t kLongBody = 32U << 10;
  /// So do longer lists when they are copied.
  static constexpr std::size_t kLongList = 1024;
  /// How many long ones may be with the workers; further ones are decoded on the loop.
  static constexpr std::size_t kMaxLong = 64;

  explicit Decoding(env::Env& env) : workers_(env.make_workers(kMaxLong)) {}
  /// Ends what is under way with kCancelled. Blocks while a worker ends its work.
  ~Decoding();
  Decoding(const Decoding&) = delete;
  Decoding& operator=(const Decoding&) = delete;

  void set_decoder(AnswerDecoder decoder) noexcept { decoder_ = decoder; }

  /// Calls `done` once with what the decoder makes of it, perhaps inside this call.
  void decode(const std::shared_ptr<const model::Query>& query, int status,
              const std::shared_ptr<const std::string>& body, Done done);
  /// The same for the rows that `edits` insert into `before`.
  void decode_edits(const std::shared_ptr<const model::Query>& query,
                    std::shared_ptr<const model::SharedAnswer> before, std::vector<model::ListEdit> edits,
                    const std::shared_ptr<const std::string>& rows, Done done);

 private:
  void run(bool is_long, const std::function<Result<model::Value>()>& work, Done done);

  AnswerDecoder decoder_ = decode_answer;
  std::map<std::uint64_t, Done> under_way_;
  std::uint64_t begun_ = 0;
  std::unique_ptr<env::Workers> workers_;
};

}  // namespace discovery::remote
