// The entry point of a page whose figures have no scenes.

import { mountFigures } from "./mount.js";

mountFigures({});
