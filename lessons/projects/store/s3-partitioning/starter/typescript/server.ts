// Starts the server. The second import selects the store that it runs.

import { serve } from "./api.ts";
import { PartitionedStore as Store } from "./partitioned.ts";

await serve(new Store());
