import { createRequire } from 'node:module';

/** Does the job of `process.getBuiltinModule`, which Node.js 21 and 22.0 to 22.2 lack. */
export const loadBuiltIn = (name: `node:${string}`): unknown =>
  createRequire(import.meta.url)(name);
