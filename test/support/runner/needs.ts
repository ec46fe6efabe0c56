import { existsSync } from 'node:fs';
import type { TestTagDefinition } from 'vitest/config';
import { findChrome } from '../../../scripts/programs.mjs';
import { hasBuiltInSqlite } from '../../../src/core/system/built-in-sqlite.js';
import { isDebianAwsCli } from '../aws/aws-cli.js';

const need = (name: string, isMet: boolean, description: string): TestTagDefinition => ({
  name,
  description,
  ...(isMet ? {} : { skip: true }),
});

/**
 * What some systems cannot provide, as vitest's tags. A test names one with `{ tags: 'linux' }`, or
 * a whole file with a `@module-tag` comment. It is then skipped there, with this reason.
 */
export function listNeeds(aws: string | undefined): TestTagDefinition[] {
  return [
    need('aws-cli', aws !== undefined, 'version 2 of the AWS CLI is not on the PATH'),
    need('debian-aws-cli', isDebianAwsCli(aws), "it reads files of Debian's package awscli"),
    need('chrome', findChrome() !== undefined, 'neither Chromium nor Chrome is on the PATH'),
    need('linux', process.platform === 'linux', 'it needs Linux'),
    need('debian', existsSync('/usr/bin/apt-get'), 'it needs Debian or Ubuntu'),
    need('libsql', !hasBuiltInSqlite(), 'it compares libsql, which only Node.js 20 uses'),
  ];
}
