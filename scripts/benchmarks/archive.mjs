// Measures the time from the archive's file to the first Encrypt, against unpacking it alone.
import { mkdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { execFileSync } from './deadlines.mjs';
import { middle } from './figures.mjs';

const PACKAGE = fileURLToPath(new URL('../package', import.meta.url));
const ROUNDS = 5;
const SIZE_AIM_MB = 50;

/** @param context `root`: a directory */
export function archive({ root }) {
  const packed = execFileSync(PACKAGE, [join(root, 'release')], { encoding: 'utf8' });
  // it prints the tarball, the archive, and then the kits
  const [, file] = packed.split('\n');
  const [folder, home] = [join(root, 'unpacked'), join(root, 'unpacked-home')];
  const keyspan = (words, input) =>
    execFileSync(join(folder, 'bin/keyspan'), [...words, '--home', home], {
      input,
      encoding: 'utf8',
      stdio: 'pipe',
    });
  const rounds = [];
  for (let round = 0; round < ROUNDS; round += 1) {
    mkdirSync(folder);
    const begin = performance.now();
    execFileSync('tar', ['-xzf', file, '-C', folder, '--strip-components', '1']);
    const reference = (performance.now() - begin) / 1_000;
    keyspan(['up', '--detach', '--port', '0']);
    const key = keyspan(['key', 'create']).trim();
    keyspan(['encrypt', '-', '--key', key], 'hello');
    const value = (performance.now() - begin) / 1_000;
    rounds.push({ value, reference, ratio: value / reference });
    keyspan(['down', '--delete', '--yes']);
    rmSync(folder, { recursive: true });
  }
  const value = statSync(file).size / 1e6;
  return [
    middle('archive', 's', rounds),
    { name: 'archive size', unit: 'MB', value, reference: SIZE_AIM_MB, ratio: value / SIZE_AIM_MB },
  ];
}
