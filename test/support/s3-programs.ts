import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaPackages } from './installed-programs.js';
import { OfflineShell } from './offline-shell.js';

/** Debian's AWS CLI and boto3 are older than S3's default checksums and its blocking of SSE-C. */
export const installS3Programs = (): string =>
  condaPackages('awscli=2', 'boto3', 'rclone', 'minio-client');

/** Runs scripts with those programs against the installation in `home`. */
export async function openS3Shell(prefix: string, home: string) {
  const shell = await OfflineShell.open({ prefix, home });
  // the first line of `aws` names the folder in which it was installed, and that has been renamed
  const aws = `#!/bin/sh\nexec '${prefix}/bin/python' '${prefix}/bin/aws' "$@"\n`;
  writeFileSync(join(shell.folder, 'aws'), aws, { mode: 0o755 });
  const env = { NO_PROXY: '127.0.0.1', AWS_PAGER: '', MC_UPDATE: 'off' };
  const run = (script: string): Promise<string> => shell.run(`PATH=$PWD:$PATH\n${script}`, env);
  return { folder: shell.folder, run };
}
