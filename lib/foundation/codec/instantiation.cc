#include "lib/foundation/codec/instantiation.h"

namespace discovery {

DISCOVERY_CODECS(template, base::Labels);
DISCOVERY_CODECS(template, std::vector<base::Text>);
DISCOVERY_CODECS(template, std::vector<std::string>);
DISCOVERY_CODECS(template, std::map<std::string, std::string>);
DISCOVERY_CODECS(template, std::map<std::string, std::vector<std::string>>);

}  // namespace discovery
