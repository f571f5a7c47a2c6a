#include "lib/frontend/xds/schema.h"

#include <algorithm>
#include <vector>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor_database.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include "lib/foundation/codec/json_reader.h"
#include "lib/foundation/codec/json_writer.h"
#include "lib/frontend/xds/wire_fields.h"

namespace discovery::xds {
namespace {

namespace pb = google::protobuf;

constexpr std::string_view kTypeHost = "type.googleapis.com";

std::string type_name(std::string_view url) { return std::string(url.substr(url.rfind('/') + 1)); }

/// Copies JSON along the schema, to wrap unknown Any types and to refuse what libprotobuf would accept with
/// another meaning or report without its path. The tree's depth bounds the recursion.
class JsonRewriter {
 public:
  JsonRewriter(const pb::DescriptorPool& pool, std::string& out) : pool_(pool), out_(out) {}

  bool message(codec::Value value, const pb::Descriptor& type) {
    const bool is_any = type.well_known_type() == pb::Descriptor::WELLKNOWNTYPE_ANY;
    if (!is_any && has_own_json_form(type)) return copy(value);
    if (value.kind() != codec::Kind::kObject) return fail("expected an object");
    out_.begin_object();
    if (!(is_any ? any(value) : fields(value, type, false))) return false;
    out_.end_object();
    return true;
  }

  Status error() const {
    return invalid_argument(path_.empty() ? problem_ : path_.substr(1) + ": " + problem_);
  }

 private:
  static bool has_own_json_form(const pb::Descriptor& type) {
    return type.well_known_type() != pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED;
  }

  template <class Visit>
  bool each_member(codec::Value object, const Visit& visit) {
    codec::Value name = object.first();
    for (std::size_t left = object.size(); left > 0; --left, name = name.next().next()) {
      if (visit(name.text(), name.next())) continue;
      path_.insert(0, "." + std::string(name.text()));
      return false;
    }
    return true;
  }

  template <class Visit>
  bool array(codec::Value list, const Visit& visit) {
    out_.begin_array();
    codec::Value element = list.first();
    for (std::size_t index = 0; index < list.size(); ++index, element = element.next()) {
      out_.element();
      if (visit(element)) continue;
      path_.insert(0, "[" + std::to_string(index) + "]");
      return false;
    }
    out_.end_array();
    return true;
  }

  bool fields(codec::Value object, const pb::Descriptor& type, bool in_any) {
    std::vector<const pb::FieldDescriptor*> seen;
    return each_member(object, [&](std::string_view name, codec::Value value) {
      if (in_any && name == "@type") return true;
      const pb::FieldDescriptor* found = type.FindFieldByName(std::string(name));
      if (found == nullptr) found = type.FindFieldByCamelcaseName(std::string(name));
      if (found == nullptr) return fail("unknown field of " + std::string(type.full_name()));
      if (value.kind() == codec::Kind::kNull) return true;
      if (std::find(seen.begin(), seen.end(), found) != seen.end()) return fail("the field is set twice");
      seen.push_back(found);
      out_.key(found->name());
      return field(value, *found);
    });
  }

  bool field(codec::Value value, const pb::FieldDescriptor& type) {
    if (type.is_map()) return map(value, *type.message_type()->map_value());
    if (!type.is_repeated()) return single(value, type);
    if (value.kind() != codec::Kind::kArray) return fail("expected an array");
    return array(value, [&](codec::Value element) { return single(element, type); });
  }

  bool map(codec::Value object, const pb::FieldDescriptor& value_type) {
    if (object.kind() != codec::Kind::kObject) return fail("expected an object");
    out_.begin_object();
    const bool ok = each_member(object, [&](std::string_view key, codec::Value value) {
      out_.key(key);
      return single(value, value_type);
    });
    out_.end_object();
    return ok;
  }

  bool single(codec::Value value, const pb::FieldDescriptor& type) {
    if (type.message_type() != nullptr) return message(value, *type.message_type());
    const bool scalar = value.kind() != codec::Kind::kObject && value.kind() != codec::Kind::kArray;
    return scalar ? copy(value) : fail("expected a value of type " + std::string(type.type_name()));
  }

  bool any(codec::Value object) {
    std::string_view url;
    each_member(object, [&](std::string_view name, codec::Value value) {
      if (name == "@type" && value.kind() == codec::Kind::kString) url = value.text();
      return true;
    });
    if (url.empty()) return object.size() == 0 || fail("\"@type\" is missing");
    const pb::Descriptor* const type = pool_.FindMessageTypeByName(type_name(url));
    out_.key("@type");
    out_.string(std::string(kTypeHost) + "/" +
                (type == nullptr ? "xds.type.v3.TypedStruct" : type_name(url)));
    if (type != nullptr)
      return has_own_json_form(*type) ? copy_members(object, true) : fields(object, *type, true);
    out_.key("type_url");
    out_.string(url);
    out_.key("value");
    out_.begin_object();
    copy_members(object, true);
    out_.end_object();
    return true;
  }

  bool copy_members(codec::Value object, bool in_any) {
    return each_member(object, [&](std::string_view name, codec::Value value) {
      if (in_any && name == "@type") return true;
      out_.key(name);
      return copy(value);
    });
  }

  bool copy(codec::Value value) {
    if (value.kind() == codec::Kind::kArray)
      return array(value, [this](codec::Value one) { return copy(one); });
    if (value.kind() == codec::Kind::kObject) {
      out_.begin_object();
      copy_members(value, false);
      out_.end_object();
    } else if (!codec::write_plain(out_, value)) {
      out_.string(value.text());
    }
    return true;
  }

  bool fail(std::string problem) {
    problem_ = std::move(problem);
    return false;
  }

  const pb::DescriptorPool& pool_;
  codec::JsonWriter out_;
  std::string problem_, path_;
};

}  // namespace

struct Schema::Types {
  pb::EncodedDescriptorDatabase files;
  pb::DescriptorPool pool{&files};  // builds a file when it is first used
  const std::unique_ptr<pb::util::TypeResolver> resolver{
      pb::util::NewTypeResolverForDescriptorPool(std::string(kTypeHost), &pool)};
};

Schema::Schema() : types_(std::make_unique<Types>()) {
  for (WireFields file(descriptor_set()); file.next();)
    types_->files.Add(file.bytes().data(), static_cast<int>(file.bytes().size()));
}

Schema::~Schema() = default;

Result<std::string> Schema::encode(std::string_view type_url, std::string_view json) const {
  const pb::Descriptor* const type = types_->pool.FindMessageTypeByName(type_name(type_url));
  if (type == nullptr) return invalid_argument("unknown type " + std::string(type_url));
  Result<codec::Tree> tree = codec::parse_json(json);
  if (!tree.ok()) return tree.status();
  std::string checked, bytes;
  JsonRewriter rewriter(types_->pool, checked);
  if (!rewriter.message(tree->root(), *type)) return rewriter.error();
  const auto converted =
      pb::util::JsonToBinaryString(types_->resolver.get(), std::string(type_url), checked, &bytes);
  if (!converted.ok()) return invalid_argument(std::string(converted.message()));
  return bytes;
}

}  // namespace discovery::xds
