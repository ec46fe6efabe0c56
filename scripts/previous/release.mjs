// @ts-check
// Finds the last release in git's history.
import { spawnSync } from 'node:child_process';

/** @typedef {{ commit: string, version: string }} Release */

/**
 * @param {string} checkout
 * @param {string[]} args
 * @returns {string | undefined} the output, or undefined if git fails
 */
function git(checkout, ...args) {
  const { status, stdout } = spawnSync('git', args, { cwd: checkout, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * The newest commit whose version is neither the current one nor a prerelease.
 * @param {{ checkout: string, version: string }} current
 * @returns {Release}
 * @throws Error if the clone lacks it
 */
export function findLastRelease({ checkout, version: current }) {
  const log = ['log', '--first-parent', '--format=%H^', '-G"version":', '--', 'package.json'];
  const beforeChanges = git(checkout, ...log)?.match(/.+/g) ?? [];
  for (const revision of ['HEAD', ...beforeChanges]) {
    const commit = git(checkout, 'rev-parse', '--verify', revision);
    const manifest = commit && git(checkout, 'show', `${commit}:package.json`);
    if (!manifest) continue;
    const { version } = JSON.parse(manifest);
    if (version !== current && !version.includes('-')) return { commit, version };
  }
  throw new Error(
    "git's history lacks the last release. Run this in a clone of Keyspan's repository. " +
      'If the clone is shallow, first run: git fetch --unshallow',
  );
}
