import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../temporary-directory.js';

const load = (path: string): string => `require(${JSON.stringify(packageFile(path))})`;

const PRELUDE = `
const assert = require('node:assert');
const sdk = ${load('node_modules/@aws-sdk/client-kms')};
const loadCloudHsm = () => ${load('node_modules/@aws-sdk/client-cloudhsm-v2')};
const loadCbor = () => ${load('node_modules/@aws-sdk/core/protocols')}.AwsSmithyRpcV2CborProtocol;
const loadClient = () => ${load('dist/library/client.cjs')};
const loadKit = () => ${load('dist/library/testing.cjs')};
const kms = new sdk.KMS({ maxAttempts: 1 });
const random = () => kms.generateRandom({ NumberOfBytes: 1 });`;

/**
 * Writes a program with AWS's SDK, whose retries are off.
 * @returns the words that run it
 */
export function writeProgram(body: string): string[] {
  const path = join(temporaryDirectory(), 'app.cjs');
  writeFileSync(path, `${PRELUDE}\n(async () => {${body}})();`);
  return [process.execPath, '--no-warnings', path];
}
