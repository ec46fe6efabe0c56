// The files that end in `.spec.mjs` are the tests of a user's project.
import { keyspan } from 'keyspan/vitest/config';
import { readOptions } from './obey.mjs';

export default { plugins: [keyspan(readOptions())], test: { include: ['**/*.spec.mjs'] } };
