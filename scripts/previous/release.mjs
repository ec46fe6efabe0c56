// Finds a release in git's history.
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Refusal } from './refusal.mjs';

/** @returns the output, or undefined if git fails */
function git(root, ...args) {
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

function describeCommit(root, revision) {
  const commit = git(root, 'rev-parse', '--verify', '--end-of-options', `${revision}^{commit}`);
  const manifest = commit && git(root, 'show', `${commit}:package.json`);
  return manifest ? { commit, version: JSON.parse(manifest).version } : undefined;
}

function explainFetch(root) {
  const isShallow = git(root, 'rev-parse', '--is-shallow-repository');
  if (isShallow === undefined) return "Run this in a clone of Keyspan's repository.";
  return `Fetch it with: git fetch ${isShallow === 'true' ? '--unshallow ' : ''}--tags`;
}

const isPrerelease = (version) => version.includes('-');

/** The last commit before the version changed. */
function findEarlierVersion(root, current) {
  const log = ['log', '--first-parent', '--format=%H^', '-G"version":', '--', 'package.json'];
  for (const revision of ['HEAD', ...(git(root, ...log)?.split('\n') ?? [])]) {
    const found = describeCommit(root, revision);
    if (found && found.version !== current && !isPrerelease(found.version)) return found;
  }
  return undefined;
}

/** A tag is exact, because the commits after a release may still carry its version. */
function findLastRelease(root) {
  const { version: current } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const earlier = findEarlierVersion(root, current);
  // a tag on HEAD is the release that is being made
  const hasBegunNext = describeCommit(root, 'HEAD')?.version !== current;
  const options = ['--tags', '--abbrev=0', '--match=v[0-9]*', '--exclude=*-*'];
  const tag = git(root, 'describe', ...options, hasBegunNext ? 'HEAD' : 'HEAD^');
  const tagged = tag && describeCommit(root, tag);
  const isLatest = tagged && (!earlier || [current, earlier.version].includes(tagged.version));
  return isLatest ? tagged : earlier;
}

/**
 * @param revision by default the last release
 * @returns its `commit` and `version`, and whether that is the last release's version
 * @throws Refusal if the clone lacks it
 */
export function findRelease(root, revision) {
  const last = findLastRelease(root);
  const release = revision ? describeCommit(root, revision) : last;
  if (release) return { ...release, isLast: release.version === last?.version };
  const wanted = revision ? `a commit of Keyspan named ${revision}` : 'the last release';
  throw new Refusal(`git's history lacks ${wanted}. ${explainFetch(root)}`);
}
