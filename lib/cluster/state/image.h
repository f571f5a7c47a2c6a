#pragma once

/// \file
/// The whole state as bytes: what snapshots on disk and for other servers are made of, in the form of
/// Consul's (a header, then records of a type byte and a MessagePack value each). Equal states give equal
/// bytes, so their digest tells whether two servers agree.

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <discovery/status.h>
#include <discovery/types.h>

#include "lib/cluster/state/store.h"
#include "lib/foundation/base/blob.h"

namespace discovery::state {

/// Takes the next bytes. False: no more are wanted.
using ImageSink = std::function<bool(std::string_view)>;

/// A state that is written while others go on to change it. A Snapshot keeps all that they replace meanwhile,
/// however much; so where all but the keys is little, that is put into memory, and the keys are held one by
/// one instead. Threads: any, one at a time.
class Image {
 public:
  explicit Image(Snapshot snapshot) : snapshot_(std::move(snapshot)) {}
  /// The same bytes each time. False: not all were wanted.
  bool write(const ImageSink& sink) { return write(sink, /*release=*/false); }
  /// As write(), but releases each key once it is written, so that overwritten values are freed early.
  bool write_once(const ImageSink& sink) && { return write(sink, /*release=*/true); }

 private:
  bool write(const ImageSink& sink, bool release);
  void detach();

  std::optional<Snapshot> snapshot_;  ///< or else what follows
  std::vector<std::string> before_;
  std::vector<model::KvEntryRef> keys_;
  std::vector<std::string> behind_;
};

/// The index of the last change that an image has in it; 0 if it says none.
Index last_change(std::string_view image);

/// The image with a further record, which adds this local node or replaces the one of its name and ID.
base::Blob with_node(base::Blob image, const model::Node& node);

/// What an image has and there is no place for here: kinds of records and non-empty fields, each with the
/// number of records.
using LeftOut = std::map<std::string, std::size_t>;

/// Puts the state of an image in the place of the transaction's, and says what was left out. kDataLoss: it is
/// none; also the errors of reading it. After an error the transaction must not be committed. Threads: the
/// writer's.
Result<LeftOut> read_image(Transaction& transaction, const base::Blob& image);

}  // namespace discovery::state
