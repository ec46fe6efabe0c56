import { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { createFlushedFolder, flushFolderSync, flushPathSync } from '../../core/files/flush.js';
import { packageFile } from '../../core/package-file.js';
import { isOnPath } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { commandFile } from '../../core/processes/distribution.js';
import { awsEnvironment, runChild } from '../../installation/child.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note } from '../../terminal/output.js';

const NEEDED = ['bash', 'aws', 'openssl', 'curl'];

export interface CeremonyOptions extends SharedOptions {
  /** directory for keys, certificates and requests; by default the current one */
  readonly folder?: string;
}

export function define(program: Command): void {
  const ceremony = program.add('ceremony', "AWS's cluster initialization ceremony");
  ceremony
    .add(
      'rehearse',
      'initialize a new cluster, showing each command (needs the AWS CLI, openssl and curl)',
    )
    .option('--folder <path>', 'directory for keys and certificates; by default the current one')
    .handle(rehearse);
}

/**
 * Runs AWS's documented initialization steps on a new cluster, showing each command as you would
 * type it for AWS. At a terminal, openssl prompts for its input directly.
 * @throws KeyspanError KeyspanConfig if a required program is missing
 */
async function rehearse(options: CeremonyOptions): Promise<number> {
  const path = process.env['PATH'] ?? '';
  const missing = NEEDED.filter((program) => !isOnPath(program));
  if (missing.length > 0) {
    throw new KeyspanError('KeyspanConfig', `The ceremony needs ${missing.join(', ')}.`);
  }
  const { env } = await awsEnvironment(options);
  const folder = resolve(options.folder ?? '.');
  createFlushedFolder(folder);
  note(line`Keys and certificates are written to ${folder}.`);
  const programs = mkdtempSync(join(tmpdir(), 'keyspan-programs-'));
  try {
    symlinkSync(commandFile('cloudhsm-cli'), join(programs, 'cloudhsm-cli'));
    return await runChild('bash', [packageFile('docs/ceremony.sh')], {
      cwd: folder,
      env: {
        ...env,
        SHOW: 'yes',
        KEYSPAN_HOME: findHome(options.home).root,
        PATH: `${programs}${delimiter}${path}`,
      },
      missing: 'bash could not be run.',
    });
  } finally {
    rmSync(programs, { recursive: true, force: true });
    flushResults(folder);
  }
}

/** The cluster is of no use without its CA. The folder may also have the user's own files. */
function flushResults(folder: string): void {
  const names = readdirSync(folder).filter((name) => /^(customerCA\.|cluster-\w+_)/.test(name));
  for (const name of names) flushPathSync(join(folder, name));
  flushFolderSync(folder);
}
