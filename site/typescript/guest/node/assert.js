// `node:assert`.

import assert from "assert";

export default assert;
