#include "lib/frontend/dns/wire.h"

#include <utility>

#include "lib/frontend/dns/wire_reader.h"

namespace discovery::dns {
namespace {

bool has_name(Type type) { return type == Type::kCname || type == Type::kNs || type == Type::kPtr; }

RecordData read_data(Reader& in, Type type, std::size_t size) {
  const std::size_t end = in.at() + size;
  if (type == Type::kA || type == Type::kAaaa) {
    const Bytes bytes = in.raw(type == Type::kA ? 4 : 16);
    return IpAddress::from_bytes(bytes).value_or(IpAddress());
  }
  if (has_name(type)) return in.name();
  if (type == Type::kSrv) {
    Srv srv;
    srv.priority = in.u16();
    srv.weight = in.u16();
    srv.port = in.u16();
    srv.target = in.name();
    return srv;
  }
  if (type == Type::kSoa) {
    Soa soa;
    soa.server = in.name();
    soa.contact = in.name();
    for (std::uint32_t* field : {&soa.serial, &soa.refresh, &soa.retry, &soa.expire, &soa.minimum})
      *field = in.u32();
    return soa;
  }
  if (type == Type::kTxt) {
    Txt txt;
    while (in.ok() && in.at() < end) {
      const Bytes text = in.raw(in.u8());
      txt.strings.emplace_back(text.begin(), text.end());
    }
    return txt;
  }
  const Bytes raw = in.raw(size);
  return RawData{std::string(raw.begin(), raw.end())};
}

bool read_section(Reader& in, std::size_t count, std::vector<Record>& records) {
  for (; count > 0; --count) {
    Record record;
    record.owner = in.name();
    record.type = static_cast<Type>(in.u16());
    record.record_class = in.u16();
    record.ttl = in.u32();
    const std::size_t size = in.u16();
    if (!in.ok() || size > in.left()) return false;
    const std::size_t end = in.at() + size;
    record.data = read_data(in, record.type, size);
    if (!in.ok() || in.at() != end) return false;
    records.push_back(std::move(record));
  }
  return true;
}

}  // namespace

Record address_record(DomainName owner, std::uint32_t ttl, const IpAddress& address) {
  return {std::move(owner), address.is_v4() ? Type::kA : Type::kAaaa, kClassInternet, ttl, address};
}

Result<Message> decode(Bytes bytes) {
  const auto bad = [] { return invalid_argument("malformed DNS message"); };
  Reader in(bytes);
  Message message;
  message.id = in.u16();
  message.flags = in.u16();
  const std::size_t questions = in.u16();
  const std::size_t answers = in.u16();
  const std::size_t authority = in.u16();
  const std::size_t additional = in.u16();
  for (std::size_t i = 0; i < questions && in.ok(); ++i) {
    QuestionEntry entry;
    entry.name = in.name();
    entry.type = static_cast<Type>(in.u16());
    entry.question_class = in.u16();
    message.questions.push_back(std::move(entry));
  }
  if (!in.ok() || !read_section(in, answers, message.answers) ||
      !read_section(in, authority, message.authority) || !read_section(in, additional, message.additional) ||
      in.left() > 0) {
    return bad();
  }
  return message;
}

}  // namespace discovery::dns
