// The copy of Keyspan whose commands and daemon the tests start: this checkout, or the unpacked
// archive that TESTS_ARCHIVE names.
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';

const getArchive = (): string => process.env['TESTS_ARCHIVE'] ?? '';

export const isArchiveTested = (): boolean => getArchive() !== '';

export const testedFile = (path: string): string => join(getArchive() || packageFile('.'), path);

/** The program that runs the copy's JavaScript files. */
export const testedNode = (): string =>
  isArchiveTested() ? testedFile('runtime/start-node') : process.execPath;

/** The executable that users put on their PATH. */
export const testedCommand = (name: string): string =>
  testedFile(isArchiveTested() ? `bin/${name}` : `dist/cli/${name}.cjs`);
