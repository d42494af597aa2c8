// The names of the recipes' keys. Each follows the name of a queue, configuration, placement, group or lock. The
// file is generated from the C++ header, so that the pages and the library cannot disagree.
import keys from "../src/services/inventory/recipe_keys.json";

export const QUEUE = keys.queue;
export const CONFIGURATION = keys.configuration;
export const PLACEMENT = keys.placement;
export const MESSAGING = keys.messaging;
export const SYNCHRONIZATION = keys.synchronization;
