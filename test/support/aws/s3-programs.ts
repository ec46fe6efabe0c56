import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ServiceModel } from './botocore-model.js';
import { condaPackages } from '../programs/installed-programs.js';
import { OfflineShell } from '../programs/offline-shell.js';

/** The newest releases. Debian's predate S3's default checksums and its blocking of SSE-C. */
export const installS3Programs = (): string =>
  condaPackages('awscli=2', 'boto3', 'rclone', 'minio-client');

/** The model of S3's API that this AWS CLI uses. */
export function readCliModel(prefix: string): ServiceModel {
  const script = 'import sysconfig; print(sysconfig.get_path("purelib"), end="")';
  const packages = execFileSync(join(prefix, 'bin/python'), ['-c', script], { encoding: 'utf8' });
  const path = join(packages, 'awscli/botocore/data/s3/2006-03-01/service-2.json');
  return JSON.parse(readFileSync(path, 'utf8')) as ServiceModel;
}

/** Puts their AWS CLI into a folder, as `aws`. */
export function writeAwsCommand(prefix: string, folder: string): void {
  // the first line of `aws` names the folder in which it was installed, and that has been renamed
  const aws = `#!/bin/sh\nexec '${prefix}/bin/python' '${prefix}/bin/aws' "$@"\n`;
  writeFileSync(join(folder, 'aws'), aws, { mode: 0o755 });
}

/** Runs scripts with those programs against the installation in `home`. */
export async function openS3Shell(prefix: string, home: string) {
  const shell = await OfflineShell.open({ prefix, home });
  writeAwsCommand(prefix, shell.folder);
  const env = { NO_PROXY: '127.0.0.1', AWS_PAGER: '', MC_UPDATE: 'off' };
  const run = (script: string): Promise<string> => shell.run(`PATH=$PWD:$PATH\n${script}`, env);
  return { folder: shell.folder, run };
}
