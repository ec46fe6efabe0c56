import { shareKeyspan } from './testing.js';

/**
 * A global setup for Vitest and Jest, with the defaults of `startKeyspan`. Vitest calls the
 * returned function at the end. Jest does not, so there the installation stops when Jest's process
 * exits.
 */
const setup = (): Promise<() => Promise<void>> => shareKeyspan();

export { setup as default };
