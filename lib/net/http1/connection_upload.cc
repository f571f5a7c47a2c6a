// A request body that the handler reads in pieces.

#include <new>
#include <utility>

#include "lib/net/http1/connection.h"

namespace discovery::http1 {

void Connection::begin_upload() {
  streamed_ = std::make_unique<StreamedBody>();
  streamed_->decoder = incoming_->decoder;
  incoming_->request.body_continues = true;
  dispatch();
}

void Connection::read_body(BodyCallback done) {
  if (server_ == nullptr) return;
  streamed_->upload.set_reader(std::move(done));
  call_later(&Connection::advance_upload);
}

void Connection::on_upload_read(std::size_t size) {
  Upload& upload = streamed_->upload;
  std::string_view bytes(streamed_->buffer.data(), size);
  try {
    const BodyDecoder::Result result = streamed_->decoder.decode(bytes, upload.bytes());
    if (result == BodyDecoder::Result::kDone) upload.end({});
    if (result == BodyDecoder::Result::kBad) upload.end(invalid_argument("malformed chunked encoding"));
    if (result == BodyDecoder::Result::kTooLarge) {
      ++server_->counters.bodies_too_large;
      upload.end(Upload::too_large());
    }
  } catch (const std::bad_alloc&) {
    return run_out_of_memory();
  }
  if (phase_ != Phase::kLingering) return advance_upload();
  // Many clients read the answer only after they have sent the whole body.
  upload.bytes().clear();
  wait_for(Wait::kLinger);
  read();
}

void Connection::advance_upload() {
  if (phase_ != Phase::kHandling) return;
  Upload& upload = streamed_->upload;
  if (client_gone_) upload.end(Upload::interrupted());
  UniqueFunction<void()> deliver = upload.take_delivery();
  if (stream_) wait_for(upload.wants_more() ? Wait::kBody : Wait::kNothing);
  if (upload.wants_more()) read();
  if (deliver) deliver();
}

}  // namespace discovery::http1
