import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { drill } from '../../support/faults/drill-command.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { sample } from '../../support/sample.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { findTruth, sampleDrills } from '../../support/verdicts/server-designs.js';

const COUNT = 30 * Number(process.env['FUZZ_SCALE'] ?? 1);
const SERVER = `${process.execPath} ${packageFile('test/support/verdicts/server.mjs')}`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;
const CREATE = `${TOOL} --keypairgen --key-type EC:prime256v1`;

test.each(sample(await sampleDrills(COUNT, fuzzSeed()), 8))(
  '--must-recover agrees with the answers of server %#',
  async (design, failure) => {
    const folder = temporaryDirectory();
    const [made, answers] = [join(folder, 'made'), join(folder, 'answers')];
    const script = `[ -e ${made} ] || for key in 0 1 2; do ${CREATE} --label key$key; done
      touch ${made}; exec ${SERVER} ${findModuleLibrary()} '${JSON.stringify(design)}' ${answers}`;
    const options = `--must-recover --only ${failure} --program node`;
    const place = ['--place', 'C_Sign with key0 in node server.mjs'];
    const { code, stdout, report } = await drill(options, script, ...place);
    const answered = JSON.parse(readFileSync(answers, 'utf8')) as boolean[];
    const shown = answered.map((isAnswered) => (isAnswered ? '.' : 'X')).join('');
    const context = `${JSON.stringify(design)}\n${shown}\n${stdout}`;
    expect(report.rows, context).toMatchObject([
      { injected: { call: 'C_Sign' }, run: { code: 0 } },
    ]);
    expect(code === 0, context).toBe(findTruth(answered) ?? code === 0);
  },
);
