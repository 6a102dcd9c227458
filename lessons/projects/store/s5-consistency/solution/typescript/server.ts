// Starts the server. The second import selects the store that it runs.

import { serve } from "./api.ts";
import { TunableStore as Store } from "./tunable.ts";

await serve(new Store());
