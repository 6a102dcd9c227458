// A library with state in its exports, and in a closure.
const hidden = new Map();
exports.get = (key) => hidden.get(key);
exports.set = (key, value) => hidden.set(key, value);
