import { join } from 'node:path';
import { condaPackages } from './installed-programs.js';

/**
 * A folder for the PATH of a test that runs jq thousands of times. Debian 12's jq 1.6 takes seven
 * times as long to start. The manual's examples keep the system's jq, so both versions are tested.
 */
export const currentJq = (): string => join(condaPackages('jq=1.8'), 'bin');
