// Starts the server. The second import selects the store that it runs.

import { serve } from "./api.ts";
import { ReplicatedStore as Store } from "./replicated.ts";

await serve(new Store());
