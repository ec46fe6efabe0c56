import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { LIMITS } from '../../core/limits.js';
import type { Environment } from '../../core/processes/environment.js';
import { referToTroubleshooting } from '../../core/troubleshooting.js';
import { warning, type Finding } from '../finding.js';

/** The first minor version that reads AWS_ENDPOINT_URL, for each product and major version. */
const FIRST_MINOR: Readonly<Record<string, number>> = {
  'aws-cli/1': 29,
  'aws-cli/2': 13,
  'botocore/1': 31,
};

const CLIENTS = [
  {
    name: 'aws',
    command: ['aws', '--version'],
    advice: 'Use keyspan aws, pass --endpoint-url "$AWS_ENDPOINT_URL", or upgrade to 2.13.',
  },
  {
    name: "python3's boto3",
    command: ['python3', '-c', 'import botocore; print("botocore/" + botocore.__version__)'],
    advice: 'Pass endpoint_url to each client, or upgrade to boto3 1.28.',
  },
] as const;

/** Warns of clients on the PATH that are too old to find Keyspan through the environment. */
export async function diagnoseAwsClients(env: Environment): Promise<Finding[]> {
  const findings = CLIENTS.map(async ({ name, command, advice }) => {
    const said = await readOutput(command, env);
    const [version, product = '', minor] = /^([\w-]+\/\d+)\.(\d+)\S*/m.exec(said) ?? [];
    const isOld = Number(minor) < (FIRST_MINOR[product] ?? 0);
    const what = `${name} (${version}) ignores AWS_ENDPOINT_URL, and would call the real AWS`;
    const more = referToTroubleshooting('A client calls the real AWS');
    return isOld ? [warning(what, `${advice} ${more}`)] : [];
  });
  return (await Promise.all(findings)).flat();
}

/** @returns nothing if the program is missing or fails */
async function readOutput(
  [program = '', ...args]: readonly string[],
  env: Environment,
): Promise<string> {
  // Python imports from its working directory, which may hold anything
  const options = { env, cwd: '/', timeout: LIMITS.operator_timeout_ms };
  return await promisify(execFile)(program, args, options).then(
    ({ stdout, stderr }) => `${stdout}\n${stderr}`,
    () => '',
  );
}
