import { shareKeyspan } from './testing.js';

/**
 * A global setup for Vitest and Jest, with the defaults of `startKeyspan`. After the tests, Vitest
 * calls the returned function to stop the installation. Jest never calls that function, so the
 * installation stops when Jest exits.
 */
const setup = (): Promise<() => Promise<void>> => shareKeyspan();

export { setup as default };
