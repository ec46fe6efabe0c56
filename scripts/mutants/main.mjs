// The steps of scripts/mutants/run.
//
//   main.mjs check [FILE…]  fails unless each file or folder has something to mutate
//   main.mjs run [FILE…]    tests the mutants, and prints the survivors and the counts
import { mkdtempSync, rmSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { GROUPS } from './groups.mjs';
import { formatReport } from './report.mjs';
import { testMutants } from './stryker.mjs';

function die(message) {
  process.stderr.write(`keyspan: ${message}\n`);
  process.exit(1);
}

const isWithin = (file, path) => `${file}/`.startsWith(`${relative('.', path)}/`);

function chooseGroups(paths) {
  if (paths.length === 0) return GROUPS;
  const listed = GROUPS.flatMap(({ files }) => files);
  for (const path of paths) {
    if (path.startsWith('-')) die(`--mutants cannot be combined with ${path}`);
    if (!listed.some((file) => isWithin(file, path))) {
      die(`${relative('.', path)} is not among the source files in scripts/mutants/groups.mjs`);
    }
  }
  const isChosen = (file) => paths.some((path) => isWithin(file, path));
  const narrowed = GROUPS.map((group) => ({ ...group, files: group.files.filter(isChosen) }));
  return narrowed.filter(({ files }) => files.length > 0);
}

async function run(groups) {
  const addresses = Object.values(networkInterfaces()).flat();
  if (addresses.some(({ internal }) => !internal)) {
    die('StrykerJS may only run without a network. Use scripts/test --mutants');
  }
  // a mutant can keep a test from removing its files
  const folder = mkdtempSync(join(tmpdir(), 'keyspan-mutants-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  process.env.TMPDIR = folder;

  const mutants = [];
  for (const group of groups) {
    process.stderr.write(`keyspan: testing the mutants of the group ${group.name}\n`);
    mutants.push(...(await testMutants(group)));
  }
  process.stdout.write(formatReport(mutants));
}

const [step, ...paths] = process.argv.slice(2);
const groups = chooseGroups(paths);
if (step === 'run') await run(groups);
