// What `run`, `check` and `drill` pass on to their command, and what they say when things go wrong.
// @module-tag jq
// @module-tag make
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import type { DrillReport } from '../../../src/verdicts/drill/rows.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const KEYSPAN = `${process.execPath} ${packageFile('dist/cli/keyspan.cjs')}`;
const RANDOM = `pkcs11-tool --module ${findModuleLibrary()} --generate-random 1 -o /dev/null`;
const signalDaemon = (name: string): string =>
  `kill -${name} $(${KEYSPAN} status --json | jq .pid)`;

/** A folder with a token, and with reports from an earlier run. */
function prepare() {
  const folder = temporaryDirectory();
  const [json, xml] = [join(folder, 'report.json'), join(folder, 'junit.xml')];
  for (const file of [json, xml]) writeFileSync(file, '{"version":1,"findings":[]}');
  return { folder, json, xml, env: prepareToken(folder), files: `--report ${json} --junit ${xml}` };
}

async function run(line: string, script: string, env?: NodeJS.ProcessEnv) {
  const [command, ...options] = line.split(' ');
  using directory = new RunDirectory(command as 'run');
  return await directory.run([...options, '--hsms', '1', '--', 'sh', '-c', script], env);
}

test('a check whose daemon dies fails in plain words, and leaves no earlier report', async () => {
  const { json, xml, env, files } = prepare();
  const { code, stderr } = await run(`check ${files}`, `${RANDOM}; ${signalDaemon('KILL')}`, env);
  expect(code).toBe(1);
  expect(stderr).toContain('The check has no result');
  expect(stderr).not.toMatch(/\{"error"|keyspan up/);
  expect(existsSync(json)).toBe(false);
  expect(readFileSync(xml, 'utf8')).toContain('failures="1"');
});

test('a drill whose daemon dies fails, and reports the rows that it has', async () => {
  const { folder, json, xml, env, files } = prepare();
  const script = `cd ${folder}; echo >> runs; ${RANDOM} || ${RANDOM}
    [ $(wc -l < runs) -lt 3 ] || ${signalDaemon('KILL')}`;
  const { code, stdout, stderr } = await run(
    `drill --only session-lost,hsms-away ${files}`,
    script,
    env,
  );
  expect(code).toBe(1);
  expect(stderr).toBe(
    '[0/?] the normal run\n[1/?] injecting session-lost\n[2/?] injecting hsms-away\n',
  );
  expect(stdout).toContain("Keyspan's daemon stopped");
  const report = JSON.parse(readFileSync(json, 'utf8')) as DrillReport;
  expect(report).toMatchObject({ passed: false, rows: [{ result: 'passed' }] });
  expect(readFileSync(xml, 'utf8')).toContain('failures="1"');
});

test.for(['check', 'drill'])('%s leaves no earlier report if it cannot start', async (command) => {
  const { json, xml, files } = prepare();
  using directory = new RunDirectory(command as 'run');
  expect(await directory.run([...files.split(' '), '--', 'missing'])).toMatchObject({ code: 127 });
  expect([json, xml].filter((file) => existsSync(file))).toEqual([]);
});

test('a report that is also the baseline stays', async () => {
  const { json } = prepare();
  using directory = new RunDirectory('check');
  await directory.run(['--report', json, '--baseline', json, '--', 'missing']);
  expect(existsSync(json)).toBe(true);
});

test('a paused daemon delays programs only once, and is woken for the report', async () => {
  const { env } = prepare();
  const script = `${KEYSPAN} fault add --call C_GenerateRandom --error CKR_HOST_MEMORY
    ${signalDaemon('STOP')}
    KEYSPAN_TIMEOUT_FACTOR=0.01 ${RANDOM} && KEYSPAN_TIMEOUT_FACTOR=100 ${RANDOM}`;
  const { code, stderr } = await run('check', script, env);
  expect(code).toBe(0);
  expect(stderr).toMatch(/did not answer[^]*CloudHSM check.*: no findings/);
});

test('a drill fails if a call went on without the answer of the daemon', async () => {
  const { env } = prepare();
  const script = `${signalDaemon('STOP')}; KEYSPAN_TIMEOUT_FACTOR=0.01 ${RANDOM}`;
  const { code, stdout } = await run('drill', script, env);
  expect(code).toBe(1);
  expect(stdout).toContain('did not answer');
});

test('a check names the programs that are still running', async () => {
  const { env } = prepare();
  const { code, stderr } = await run('check', `sleep 600 >&- 2>&- & ${RANDOM}`, env);
  expect(code).toBe(0);
  expect(stderr).toMatch(/Not checked: later calls of sleep, which was still running/);
});

test.for(['check', 'drill --only session-lost'])("%s keeps all of a script's log", async (line) => {
  const { env, folder } = prepare();
  const script = `exec > >(sleep 0.5; cat > ${folder}/log); ${RANDOM} || ${RANDOM}; echo done`;
  const { stderr } = await run(line, `exec bash -c '${script}'`, env);
  expect(readFileSync(join(folder, 'log'), 'utf8')).toContain('done');
  expect(stderr).not.toContain('still running');
});

test('a command that fails before its first call is not blamed on caches', async () => {
  const { folder } = prepare();
  const script = `export SOFTHSM2_CONF=${folder}/own.conf
    echo 'directories.tokendir = /missing' > $SOFTHSM2_CONF; softhsm2-util --show-slots`;
  const { stderr } = await run('run --softhsm', script);
  expect(stderr).toMatch(/SOFTHSM2_CONF[^]*token directory/);
  expect(stderr).not.toContain('cache');
});

test("the job's own p11-kit server and CloudHSM login stay, unless they are Keyspan's", async () => {
  const show = 'echo "$P11_KIT_SERVER_ADDRESS $CLOUDHSM_PIN $CLOUDHSM_ROLE"';
  const own = { P11_KIT_SERVER_ADDRESS: 'unix:path=/own', CLOUDHSM_PIN: 'me:mine' };
  const kept = await run('check', show, own);
  expect(kept.stdout).toBe('unix:path=/own me:mine \n');
  expect(kept.stderr).toContain('P11_KIT_SERVER_ADDRESS');
  const earlier = { ...own, KEYSPAN_PKCS11_SOCKET: '/own', KEYSPAN_DEFAULT_PIN: 'me:mine' };
  expect((await run('run --softhsm', show, earlier)).stdout).not.toMatch(/\/own|mine/);
  const client = await run('run --softhsm --cloudhsm', show, own);
  expect(client.stdout).not.toContain('mine');
  expect(client.stderr).toContain('CLOUDHSM_PIN');
});

test.for(['run', 'drill'])(
  '%s passes on the descriptors that it got, and no others',
  async (name) => {
    const folder = temporaryDirectory();
    using directory = new RunDirectory();
    const list = (file: string): string =>
      `sh -c 'exec > ${file}; ls /proc/$$/fd; cat <&5; echo written >&7' ` +
      `7> ${file}.out 5< Makefile 9< /dev/null`;
    // the + hands over the pipe of make's jobserver, of which the command gets both ends
    const recipes = [list('bare'), `${KEYSPAN} ${name} --hsms 1 -- ${list('own')} || true`];
    const lines = recipes.map((one) => `\t+${one.replaceAll('$', () => '$$')}\n`);
    writeFileSync(join(folder, 'Makefile'), `all:\n${lines.join('')}`);
    await promisify(execFile)('make', ['-j2'], { cwd: folder, env: directory.environment });
    const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
    expect(read('own')).toBe(read('bare'));
    expect(read('own.out')).toBe('written\n');
  },
);
