// Measures the three ways to install the committed code, with npm's cache warm.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execFileSync } from './deadlines.mjs';
import { compare, measure } from './softhsm.mjs';

const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));
const QUICK = ['--prefer-offline', '--no-audit', '--no-fund'];
const ROUNDS = 3;
const TIMEOUT_MS = 600_000;

const runIn = (cwd, program, ...args) =>
  execFileSync(program, args, { cwd, encoding: 'utf8', stdio: 'pipe', timeout: TIMEOUT_MS });

function timeIn(...command) {
  const begin = performance.now();
  runIn(...command);
  return (performance.now() - begin) / 1_000;
}

/** @param context `root`: a directory; `cli(home, ...words)` */
export async function install({ root, cli }) {
  let count = 0;
  const newFolder = () => join(root, `install-${(count += 1)}`);
  const clone = () => {
    const folder = newFolder();
    runIn(root, 'git', 'clone', '--quiet', CHECKOUT, folder);
    return folder;
  };
  const add = (...args) => {
    const project = newFolder();
    mkdirSync(project);
    writeFileSync(join(project, 'package.json'), '{"private": true}');
    return timeIn(project, 'npm', 'install', ...QUICK, ...args);
  };

  // this also warms the cache
  const reference = timeIn(clone(), 'npm', 'ci', '--ignore-scripts', ...QUICK);
  const [checkout, home] = [clone(), newFolder()];
  const up = timeIn(checkout, './scripts/up', '--detach', '--port', '0', '--home', home);
  cli(home, 'down', '--delete', '--yes');
  const tarball = join(checkout, runIn(checkout, 'npm', 'pack', '--silent').trim());
  const both = { plain: () => add(tarball), bare: () => add('--ignore-scripts', tarball) };
  const rounds = await measure(both, ROUNDS);
  const once = (name, value) => ({ name, unit: 's', value, reference, ratio: value / reference });
  return [
    compare('tarball', 's', rounds, ['plain', 'bare']),
    once('git URL', add('--allow-git=all', `git+file://${checkout}`)),
    once('fresh clone', up),
  ];
}
