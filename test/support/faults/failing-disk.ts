import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../temporary-directory.js';

/** Builds failing-disk.c. A process with `env` has the fault that `faultFile` describes. */
export function buildFailingDisk() {
  const folder = temporaryDirectory();
  const library = join(folder, 'failing-disk.so');
  const source = packageFile('test/support/faults/failing-disk.c');
  execFileSync('cc', ['-shared', '-fPIC', source, '-o', library, '-ldl']);
  const faultFile = join(folder, 'fault');
  return { faultFile, env: { LD_PRELOAD: library, FAILING_DISK: faultFile } };
}
