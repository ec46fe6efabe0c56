import { Option } from 'commander';
import { ServiceError } from '../../client/service-error.js';
import { isRegion } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { inlineSh } from '../../core/text/shell-words.js';
import type { KmsAction } from '../../protocol/aws/kms.js';
import type { CallerOptions } from '../../installation/caller.js';
import { connectToCluster } from '../../installation/cluster-client.js';
import type { Command } from '../command.js';
import { readParams } from '../files/call-params.js';
import { caller, entryOption } from '../shared-options.js';
import { withHint } from '../../terminal/error-text.js';
import { checked } from '../../terminal/option-values.js';
import { EXIT, note, printJson } from '../../terminal/output.js';
import { suggestAction, formatActionHelp } from './action-help.js';
import { callKms } from './key-verbs.js';
import { findClientFolderPath } from '../../core/home-paths.js';

interface CallOptions extends CallerOptions {
  readonly action: string;
  readonly params: string;
  readonly debug?: boolean;
  readonly region?: string;
}

export function define(program: Command): void {
  program
    .add('call', 'call a KMS operation: keyspan call DescribeKey \'{"KeyId": "alias/a"}\'')
    .argument('<action>', 'name of the operation in the KMS API')
    .argument(
      '[params]',
      'parameters in JSON, or file://PATH; a field can be fileb://PATH for a blob',
      '{}',
    )
    .option('--debug', 'print which HSM served the request')
    .addHelpText('after', ({ command }) =>
      formatActionHelp(command.args.find((word) => !word.startsWith('-'))),
    )
    .addOption(caller())
    .addOption(entryOption())
    .addOption(
      new Option('--region <region>', "call KMS in this region instead of the cluster's")
        .argParser(checked(isRegion, 'a region'))
        .conflicts(['cluster', 'debug']),
    )
    .handle(call);
}

/** Calls one operation. Blobs are base64 in both directions, as in the AWS CLI. */
async function call(options: CallOptions): Promise<number> {
  const { action, region } = options;
  const params = readParams(action, options.params);
  try {
    // an HSM's address belongs to one region, but the tunnel and the operator socket reach all
    if (region === undefined || findClientFolderPath(options.home))
      await callThroughHsm(options, params);
    else printJson(await callKms({ ...options, isDirect: true }, action as KmsAction, params));
    return EXIT.ok;
  } catch (error) {
    throw withHint(error, findHint(error, action));
  }
}

async function callThroughHsm(
  options: CallOptions,
  params: Record<string, unknown>,
): Promise<void> {
  const client = await connectToCluster(options, { subprotocol: 'keyspan.v1.json' });
  try {
    const { result, hsm } = await client.call(options.action, params);
    printJson(result);
    if (options.debug) note(`served by ${hsm ?? 'no HSM'} through ${client.endpoint ?? '-'}`);
  } finally {
    await client.close();
  }
}

function findHint(error: unknown, action: string): string | undefined {
  if (!(error instanceof ServiceError || error instanceof KeyspanError)) return undefined;
  if (error.code === 'UnknownOperationException') return suggestAction(action);
  const isInvalid = ['ValidationException', 'SerializationException'].includes(error.code);
  const help = inlineSh`keyspan call ${action} --help`;
  return isInvalid ? `${help} lists its fields.` : undefined;
}
