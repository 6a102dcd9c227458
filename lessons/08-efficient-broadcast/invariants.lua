include "7"
