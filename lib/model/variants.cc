// The single instantiation of the model's large variants.

#include "lib/foundation/base/large_variant_impl.h"
#include "lib/model/command.h"
#include "lib/model/kv/txn.h"
#include "lib/model/query.h"

namespace discovery {

template class base::LargeVariant<model::CommandVariant>;
template class base::LargeVariant<model::QueryVariant>;
template class base::LargeVariant<model::TxnOperationVariant>;
template class base::LargeVariant<model::ValueVariant>;

}  // namespace discovery
