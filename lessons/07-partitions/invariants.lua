include "6"
