import {
  writeInstalledFiles,
  type ClientFile,
} from '../../../src/cloudhsm-client/installed-files.js';

/** Writes one file of a CloudHSM client, with its folders. */
export const writeClientFile = (path: string, file: ClientFile): void =>
  writeInstalledFiles({ [path]: file }, { flushes: false });
