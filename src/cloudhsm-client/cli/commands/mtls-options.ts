import type { Command } from 'commander';
import { LIMITS } from '../../../core/limits.js';
import { readInputFile } from '../../../core/text/input-file.js';
import {
  formatAnchorReference,
  MTLS_LEVELS,
  type MtlsLevel,
} from '../../../protocol/hsm/mtls-frames.js';
import { note } from '../../../terminal/output.js';
import { usageError, type ClusterOptions, type Context } from '../context.js';
import { choiceOption, clusterCommand, group, withApproval, type Tree } from '../tree.js';
import { readApprovalParam } from './user-handlers.js';

type ChangeOptions<Own> = ClusterOptions & { readonly approval?: string } & Readonly<Own>;

const KMS_CUT_OFF =
  'Warning: KMS has no client certificate, so the keys of the custom key store on this cluster ' +
  'are unusable until you run: cluster mtls set-enforcement --level none';

/** `cluster mtls ...` */
export function addMtls(cluster: Command, { context, run, runPublic }: Tree): void {
  const mtls = group(cluster, 'mtls', 'manage mutual TLS between clients and HSMs');
  const action =
    <Options extends ClusterOptions>(
      work: (context: Context, options: Options) => Promise<unknown>,
      runner = run,
    ) =>
    (options: Options): Promise<void> =>
      runner(options, () => work(context, options));
  const change = (name: string, description: string): Command =>
    withApproval(clusterCommand(mtls, name, description));
  change('register-trust-anchor', 'trust the client certificates of a CA (admin)')
    .requiredOption('--path <file>', "the CA's certificate in PEM, with its issuers")
    .action(action(register));
  change('deregister-trust-anchor', 'stop trusting a CA, and disconnect its clients (admin)')
    .requiredOption('--certificate-reference <reference>', 'hexadecimal (0x01) or decimal')
    .action(action(deregister));
  clusterCommand(mtls, 'list-trust-anchors', 'list the trust anchors').action(
    action(list, runPublic),
  );
  clusterCommand(mtls, 'get-enforcement', 'show the enforcement level').action(action(getLevel));
  change('set-enforcement', 'require client certificates, or stop (the user admin, over mtls)')
    .addOption(choiceOption('--level <level>', 'cluster: require them', MTLS_LEVELS))
    .action(action(setLevel));
}

async function register(
  { session }: Context,
  options: ChangeOptions<{ path: string }>,
): Promise<unknown> {
  const text = readInputFile(options.path, LIMITS.certificate_file_max_bytes);
  if (text.trim() === '') throw usageError(`Invalid Certificate: ${options.path} is empty.`);
  // this much is enough for the cluster to refuse an oversized file with CloudHSM's message
  const certificate = text.slice(0, LIMITS.mtls_anchor_max_bytes + 1);
  const params = { certificate, ...readApprovalParam(options) };
  const { anchor } = await session.act('MtlsRegisterTrustAnchor', params, options.clusterId);
  return { trust_anchor: anchor };
}

async function deregister(
  { session }: Context,
  options: ChangeOptions<{ certificateReference: string }>,
): Promise<unknown> {
  if (!/^(?:0x[0-9a-f]{1,8}|\d{1,9})$/i.test(options.certificateReference)) {
    throw usageError('--certificate-reference must be a hexadecimal or decimal number');
  }
  const reference = Number(options.certificateReference);
  const params = { reference, ...readApprovalParam(options) };
  await session.act('MtlsDeregisterTrustAnchor', params, options.clusterId);
  const name = formatAnchorReference(reference);
  return { message: `Trust anchor with reference ${name} deregistered successfully` };
}

async function list({ session }: Context, { clusterId }: ClusterOptions): Promise<unknown> {
  return { trust_anchors: (await session.query('MtlsListTrustAnchors', clusterId)).anchors };
}

async function getLevel({ session }: Context, { clusterId }: ClusterOptions): Promise<unknown> {
  const { level } = await session.query('MtlsGetEnforcement', clusterId);
  return { 'mtls-enforcement-level': level };
}

async function setLevel(
  { session }: Context,
  options: ChangeOptions<{ level: MtlsLevel }>,
): Promise<unknown> {
  const { level, clusterId } = options;
  const params = { level, ...readApprovalParam(options) };
  const { cutsOffKms } = await session.act('MtlsSetEnforcement', params, clusterId);
  if (cutsOffKms) note(KMS_CUT_OFF);
  const name = level === 'none' ? 'None' : 'Cluster';
  return { message: `Mtls enforcement level set to ${name} successfully` };
}
