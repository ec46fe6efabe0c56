import { ServiceError } from '../../client/service-error.js';
import { KeyspanError } from '../../core/errors.js';
import { findDetail } from '../../core/errors/released-wording.js';
import { inlineSh } from '../../core/text/shell-words.js';
import { connectToCluster } from '../../installation/cluster-client.js';
import type { Command } from '../command.js';
import { readParams } from '../files/call-params.js';
import { caller, entryOption, regionOption } from '../shared-options.js';
import { withHint } from '../../terminal/error-text.js';
import { EXIT, note, printJson } from '../../terminal/output.js';
import { suggestAction, formatActionHelp } from './action-help.js';
import {
  chooseRegion,
  describeConflict,
  findCiphertextRegion,
  type RegionOptions,
} from './key-region.js';
import { forwardToKms } from './key-verbs.js';
import { connectToKms } from './kms-connection.js';
import { findClientFolderPath } from '../../core/home-paths.js';

interface CallOptions extends RegionOptions {
  readonly action: string;
  readonly params: string;
  readonly debug?: boolean;
}

export function define(program: Command): void {
  program
    .add('call', 'call a KMS operation: keyspan call DescribeKey \'{"KeyId": "alias/app"}\'')
    .argument('<action>', 'name of the operation in the KMS API')
    .argument(
      '[params]',
      'the parameters, as JSON or as file://PATH; to read a binary field from a file, ' +
        'use fileb://PATH',
      '{}',
    )
    .option('--debug', 'print which HSM served the request')
    .addHelpText('after', ({ command }) =>
      formatActionHelp(command.args.find((word) => !word.startsWith('-'))),
    )
    .addOption(caller())
    .addOption(entryOption())
    .addOption(
      regionOption(
        "the region to call; by default the cluster's, " +
          'unless a key ARN or ciphertext implies another',
      ),
    )
    .handle(call);
}

type Params = Readonly<Record<string, unknown>>;

const KEY_FIELDS = ['KeyId', 'TargetKeyId', 'SourceKeyId', 'DestinationKeyId'];
const JSON_PROTOCOL = { subprotocol: 'keyspan.v1.json' } as const;

/**
 * Calls one operation. Blobs are base64 in both directions, as in the AWS CLI. With `--region`, the
 * request goes there even if its key is elsewhere, to show what KMS answers.
 */
async function call(options: CallOptions): Promise<number> {
  const { action } = options;
  const params = readParams(action, options.params);
  const key = findNamedKey(params);
  try {
    const region = options.region ?? (await findRegion({ ...options, key }, params));
    if (options.debug) await callAndNameHsm({ ...options, region }, params);
    else printJson(await send(options, region, params));
    return EXIT.ok;
  } catch (error) {
    const isMissing = error instanceof ServiceError && error.code === 'NotFoundException';
    const conflict = isMissing ? describeConflict({ ...options, key }) : undefined;
    throw withHint(error, conflict ?? findHint(error, action));
  }
}

/** The key that says most about the request's region: an ARN, or else an alias. */
function findNamedKey(params: Params): string | undefined {
  const keys = KEY_FIELDS.map((field) => params[field]).filter((key) => typeof key === 'string');
  return keys.find((key) => key.startsWith('arn:')) ?? keys.find((key) => key.startsWith('alias/'));
}

async function findRegion(options: RegionOptions, params: Params): Promise<string | undefined> {
  const { CiphertextBlob: blob } = params;
  const named = chooseRegion(options);
  if (named !== undefined || typeof blob !== 'string') return named;
  return await findCiphertextRegion(options, blob);
}

async function send(
  options: CallOptions,
  region: string | undefined,
  params: Params,
): Promise<Params> {
  const { action, cluster, home } = options;
  const needsHsm = cluster !== undefined || findClientFolderPath(home) !== undefined;
  if (options.region !== undefined && !needsHsm) {
    return await forwardToKms({ ...options, isDirect: true }, action, params);
  }
  const connection = await connectToKms({ ...options, region }, JSON_PROTOCOL);
  try {
    return (await connection.call(action, params)).result;
  } finally {
    await connection.close();
  }
}

async function callAndNameHsm(options: CallOptions, params: Params): Promise<void> {
  const client = await connectToCluster(options, JSON_PROTOCOL);
  try {
    const { result, hsm } = await client.call(options.action, params);
    printJson(result);
    note(`served by ${hsm ?? 'no HSM'} through ${client.endpoint ?? '-'}`);
  } finally {
    await client.close();
  }
}

function findHint(error: unknown, action: string): string | undefined {
  if (!(error instanceof ServiceError || error instanceof KeyspanError)) return undefined;
  if (error.code === 'UnknownOperationException') return suggestAction(action);
  const isInvalid = ['ValidationException', 'SerializationException'].includes(error.code);
  if (findDetail(error)?.kind === 'reason-in-audit') return undefined;
  const help = inlineSh`keyspan call ${action} --help`;
  return isInvalid ? `${help} lists its fields.` : undefined;
}
