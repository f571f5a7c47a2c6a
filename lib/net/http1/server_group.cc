#include "lib/net/http1/server_group.h"

#include <algorithm>

namespace discovery::http1 {

void ServerGroup::Reservation::Release::operator()(const std::string* address) const {
  if (group != nullptr) group->release(*address);
  delete address;
}

void ServerGroup::add_server(ServerState& server) {
  const std::lock_guard lock(mutex_);
  servers_.push_back(&server);
}

void ServerGroup::remove_server(ServerState& server) {
  const std::lock_guard lock(mutex_);
  std::erase(servers_, &server);
}

ServerState& ServerGroup::next_server(const ServerState& server) {
  const std::lock_guard lock(mutex_);
  const auto next = std::find(servers_.begin(), servers_.end(), &server) + 1;
  return next == servers_.end() ? *servers_.front() : **next;
}

ServerGroup::Reservation ServerGroup::reserve(const env::Endpoint& client, std::size_t limit) {
  auto address = std::make_unique<const std::string>(client.is_unix() ? "" : client.address);
  Reservation reservation;
  if (!address->empty()) {
    const std::lock_guard lock(mutex_);
    std::size_t& count = per_address_[*address];
    if (limit != 0 && count >= limit) return reservation;
    ++count;
  }
  reservation.address_ = {address.release(), {this}};
  return reservation;
}

void ServerGroup::commit(Reservation reservation) { reservation.address_.get_deleter().group = nullptr; }

void ServerGroup::release(const std::string& address) {
  if (address.empty()) return;
  const std::lock_guard lock(mutex_);
  const auto found = per_address_.find(address);
  if (--found->second == 0) per_address_.erase(found);
}

ServerGroup::Origin& ServerGroup::join(const std::string& address) {
  const std::lock_guard lock(mutex_);
  Origin& origin = origins_[address];
  ++origin.connections;
  return origin;
}

void ServerGroup::leave(const std::string& address) {
  const std::lock_guard lock(mutex_);
  const auto found = origins_.find(address);
  if (--found->second.connections == 0) origins_.erase(found);
}

bool ServerGroup::open_connection(std::size_t limit) {
  for (std::size_t count = connections_; count < limit;) {
    if (connections_.compare_exchange_weak(count, count + 1)) return true;
  }
  return false;
}

std::size_t ServerGroup::resize_upload(const Upload& upload, std::size_t from, std::size_t to) {
  const std::lock_guard lock(mutex_);
  if (from == 0) {
    std::list<Upload> entry{upload};  // so that a failed allocation changes nothing
    upload_of_[upload.holder] = entry.begin();
    uploads_.splice(uploads_.end(), entry);
  }
  if (to == 0) uploads_.erase(upload_of_.extract(upload.holder).mapped());
  return upload_bytes_ = upload_bytes_ - from + to;
}

ServerGroup::Upload ServerGroup::upload_to_cut(std::size_t limit, const Supervised* spared) {
  const std::lock_guard lock(mutex_);
  if (upload_bytes_ <= limit || uploads_.size() < 2) return {};
  return uploads_.front().holder == spared ? *std::next(uploads_.begin()) : uploads_.front();
}

bool ServerGroup::fits_download(Download download, std::size_t limit) {
  const std::lock_guard lock(mutex_);
  return download_bytes_ == 0 || senders_.contains(download.identity) ||
         download_bytes_ + download.bytes <= limit;
}

std::size_t ServerGroup::begin_download(Download download) {
  const std::lock_guard lock(mutex_);
  if (++senders_[download.identity] > 1) return 0;
  download_bytes_ += download.bytes;
  return download.bytes;
}

std::size_t ServerGroup::end_download(Download download) {
  const std::lock_guard lock(mutex_);
  const auto found = senders_.find(download.identity);
  if (--found->second > 0) return 0;
  senders_.erase(found);
  download_bytes_ -= download.bytes;
  return download.bytes;
}

}  // namespace discovery::http1
