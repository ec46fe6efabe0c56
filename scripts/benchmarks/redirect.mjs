// Measures what `--softhsm` costs short processes and a loop of calls, against SoftHSM2.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../dist/installation/operator-client.js';
import { findHome } from '../../dist/home/find-home.js';
import { execFileSync } from './deadlines.mjs';
import { bareToken, compare, measure, rate } from './softhsm.mjs';

const TOOL_RUNS = 200;
const SHORT_TOOL_RUNS = 50;
const IDLE_RUNS = 1_000;
const ROUNDS = 3;

const TOOL = 'pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE"';
const LOGGED_IN = `${TOOL} --token-label bare --login --pin "$KEYSPAN_P11_PIN"`;
const SUITE = [
  `${TOOL} --list-slots`,
  `${LOGGED_IN} --keygen --key-type AES:32 --id 02 --private --sensitive`,
  `${LOGGED_IN} --list-objects`,
  `${LOGGED_IN} --sign --mechanism ECDSA --id 01 --input-file digest`,
  `${LOGGED_IN} --delete-object --type secrkey --id 02`,
];

const repeatInShell = (count, commands) =>
  `for ((at = 0; at < ${count}; at++)); do ${commands.join('; ')}; done`;

/** Creates a SoftHSM2 token with a key pair, and returns a function that times commands on it. */
function prepareSuite(cwd) {
  const bare = { ...process.env, ...bareToken(cwd) };
  const repeat =
    (count, commands, env, wrapper = []) =>
    () => {
      const [program, ...words] = [...wrapper, 'bash', '-ec', repeatInShell(count, commands)];
      const begin = performance.now();
      execFileSync(program, words, { cwd, env, stdio: 'ignore' });
      return performance.now() - begin;
    };
  writeFileSync(join(cwd, 'digest'), Buffer.alloc(32, 7));
  repeat(1, [`${LOGGED_IN} --keypairgen --key-type EC:prime256v1 --id 01`], bare)();
  return { bare, repeat };
}

/** A short suite under `keyspan check`, including the start. */
export async function checkShortSuite({ root, program }) {
  const { bare, repeat } = prepareSuite(join(root, 'short-suite'));
  // the path of the library and the PIN stay those of SoftHSM2
  const own = ['KEYSPAN_PKCS11_MODULE', 'KEYSPAN_P11_PIN'].map((name) => `${name}=${bare[name]}`);
  const check = [process.execPath, program, 'check', '--softhsm', '--', 'env', ...own];
  const suite = (wrapper) => repeat(SHORT_TOOL_RUNS / SUITE.length, SUITE, bare, wrapper);
  const rounds = await measure({ keyspan: suite(check), bare: suite() });
  return compare('checked suite', 'ms', rounds, ['keyspan', 'bare']);
}

/** @param context `root`: a directory; `cli(home, ...words)` */
export async function redirect({ root, cli }) {
  const home = join(root, 'redirect');
  const { bare, repeat } = prepareSuite(join(root, 'redirect-suite'));
  cli(home, 'up', '--detach', '--ephemeral', '--port', '0', '--softhsm');
  try {
    // the path of the library and the PIN stay those of SoftHSM2
    const redirected = { ...JSON.parse(cli(home, 'env', '--json')), ...bare };
    const both = (count, commands) =>
      measure(
        { keyspan: repeat(count, commands, redirected), bare: repeat(count, commands, bare) },
        ROUNDS,
      );
    const microseconds = (env) => async () => 1e6 / (await rate(env, 'ecb')());
    const subjects = async (suffix) => {
      const suite = await both(TOOL_RUNS / SUITE.length, SUITE);
      const loop = await measure({ keyspan: microseconds(redirected), bare: microseconds(bare) });
      return [
        compare(`short programs${suffix}`, 'ms', suite, ['keyspan', 'bare']),
        compare(`aes loop${suffix}`, 'us', loop, ['keyspan', 'bare']),
      ];
    };
    const plain = await subjects('');
    const starts = (await both(IDLE_RUNS, ['/bin/true'])).map((round) => ({
      keyspan: round.keyspan / IDLE_RUNS,
      bare: round.bare / IDLE_RUNS,
    }));
    const start = compare('audit library', 'ms', starts, ['keyspan', 'bare']);
    await callOperator(findHome(home), 'RecordStart', { id: 'a', check: 'cloudhsm' });
    const checked = await subjects(', check');
    const { callCount, gaps } = await callOperator(findHome(home), 'RecordFinish', { id: 'a' });
    if (callCount === 0 || gaps.length > 0) throw new Error('The check has not seen every call.');
    return [...plain, ...checked, { ...start, above: start.value - start.reference }];
  } finally {
    cli(home, 'down');
  }
}
