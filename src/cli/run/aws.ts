import { delimiter } from 'node:path';
import { packageFile } from '../../core/package-file.js';
import type { CallerOptions } from '../../installation/caller.js';
import { awsEnvironment, runChild } from '../../installation/child.js';
import type { Command } from '../command.js';
import { caller } from '../shared-options.js';
import { note } from '../../terminal/output.js';
import { warnOfFileNames } from './aws-files.js';
import { preventDownloads } from './aws-urls.js';

/** All remaining arguments go to the AWS CLI, including options and `help`. */
export function define(program: Command): void {
  program
    .command('aws')
    .description(
      'run the AWS CLI against this installation: keyspan aws cloudhsmv2 describe-clusters',
    )
    .argument('[args...]', 'arguments of the AWS CLI')
    .option(
      '--home <path>',
      "the installation's directory; put this option before the AWS CLI's arguments",
    )
    .addOption(caller())
    .helpOption(false)
    .allowUnknownOption()
    .passThroughOptions()
    .handle(aws);
}

/**
 * Runs the AWS CLI against this installation, passing through the standard streams and exit code.
 * The endpoint is also passed as an option, because versions before 2.13 ignore AWS_ENDPOINT_URL.
 * AWS_DATA_PATH adds `create-cluster --mode` to versions that lack it, such as Debian 12's.
 */
async function aws(options: CallerOptions & { readonly args: readonly string[] }): Promise<number> {
  const { endpoint, env } = await awsEnvironment(options);
  const isGiven = options.args.some((arg) => /^--endpoint-url(?:=|$)/.test(arg));
  const args = [...(isGiven ? [] : ['--endpoint-url', endpoint]), ...options.args];
  for (const warning of warnOfFileNames(options.args)) note(warning);
  const missing = 'The AWS CLI could not be run: is `aws` installed and on the PATH?';
  const models = [env['AWS_DATA_PATH'], packageFile('native-config/aws-cli')].filter(Boolean);
  const variables: NodeJS.ProcessEnv = { ...env, AWS_DATA_PATH: models.join(delimiter) };
  using config = preventDownloads(options.args, env);
  if (config) variables['AWS_CONFIG_FILE'] = config.path;
  return await runChild('aws', args, { env: variables, missing });
}
