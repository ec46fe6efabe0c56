// The environment of a program that acts as a role or a user, and not as the root.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Credentials } from '../client/client.js';
import { tryOr } from '../core/fallback.js';
import type { Home } from '../core/home-paths.js';
import type { OperatorResults } from '../protocol/keyspan/operator.js';
import type { RecordPlan } from '../protocol/keyspan/record.js';
import {
  CERTIFICATE_FILE,
  locateCertificateFolder,
  PRIVATE_KEY_FILE,
} from '../home/certificate-folders.js';
import { leaveToOwner } from '../home/home-owner.js';
import { listOuterCommands } from '../home/run-state/run-folder.js';
import { callOperator } from './operator-client.js';

/** Names the role or user of a surrounding command. */
export const OUTER_ROLE = 'KEYSPAN_OUTER_ROLE';

/**
 * The ARN as which a surrounding command runs on an installation, so that nothing inside it becomes
 * the root. The installations of `keyspan up` have none.
 */
export async function findOuterRole(home: Home): Promise<string | undefined> {
  const plan = findRolePlan();
  return plan && (await callOperator(home, 'RecordStart', plan)).role;
}

const findRolePlan = (): RecordPlan | undefined =>
  listOuterCommands().find(({ plan }) => plan.role)?.plan;

/**
 * The access key of a kit's own clients inside a command with a role, where `test` is that role, or
 * inside a drill.
 * @returns undefined outside such commands
 */
export async function findKitKey(home: Home): Promise<Credentials | undefined> {
  const role = await findOuterRole(home);
  if (role === undefined) return await findDrillKey(home);
  if (!findRolePlan()?.role?.includesKits) return await callOperator(home, 'KitKey', {});
  return await readKeyWithoutToken(home, role);
}

export const isInDrill = (): boolean => listOuterCommands().some(({ plan }) => plan.drill);

/**
 * The key of an account's root by which a drill knows a kit's own clients.
 * @returns undefined outside a drill
 */
export async function findDrillKey(home: Home, account?: string): Promise<Credentials | undefined> {
  return isInDrill() ? await callOperator(home, 'KitKey', { account }) : undefined;
}

/** The kits' settings for a client have no field for a session token, unlike their variables. */
export async function readKeyWithoutToken(
  home: Home,
  principal: string,
  account?: string,
): Promise<Credentials> {
  const key = await callOperator(home, 'RoleKey', { principal, account });
  return { accessKeyId: key.accessKeyId, secretAccessKey: key.secretAccessKey };
}

type CallerKey = Pick<OperatorResults['RoleKey'], 'caller' | 'accessKeyId'>;

export type RoleVariables = Readonly<Record<string, string>>;

/**
 * The variables that replace the root's access key and client certificate.
 * @param account where a name is looked up; by default in the installation's account
 * @throws ServiceError KeyspanUsage if there is no such role or user
 */
export async function readRoleVariables(
  home: Home,
  principal: string,
  account?: string,
): Promise<RoleVariables> {
  const key = await callOperator(home, 'RoleKey', { principal, account });
  return {
    ...credentialVariables(key.temporary ?? key),
    ...(await readCertificateVariables(home, key)),
  };
}

/** The variables of a client certificate that stands for an access key. */
export async function readCertificateVariables(home: Home, key: CallerKey): Promise<RoleVariables> {
  const folder = locateCertificateFolder(home, key.accessKeyId);
  if (existsSync(folder) && !isIntact(folder)) rmSync(folder, { recursive: true, force: true });
  if (!existsSync(folder)) await writeCertificate(home, key, folder);
  return {
    KEYSPAN_CERTIFICATE: join(folder, CERTIFICATE_FILE),
    KEYSPAN_PRIVATE_KEY: join(folder, PRIVATE_KEY_FILE),
  };
}

/** Variables for AWS's SDKs and CLI: the access key. */
export const credentialVariables = (key: Credentials): Record<string, string> => ({
  AWS_ACCESS_KEY_ID: key.accessKeyId,
  AWS_SECRET_ACCESS_KEY: key.secretAccessKey,
  ...(key.sessionToken !== undefined && { AWS_SESSION_TOKEN: key.sessionToken }),
});

/** The session token of a surrounding role must not stay with another access key. */
export function replaceCaller(variables: RoleVariables, caller: RoleVariables): RoleVariables {
  const { AWS_SESSION_TOKEN: _, ...others } = variables;
  return { ...others, ...caller };
}

function isIntact(folder: string): boolean {
  const read = (name: string): Buffer => readFileSync(join(folder, name));
  const matches = (): boolean =>
    new X509Certificate(read(CERTIFICATE_FILE)).checkPrivateKey(
      createPrivateKey(read(PRIVATE_KEY_FILE)),
    );
  return tryOr(matches, false);
}

/** Both files appear at once, because parallel workers may ask for the same role. */
async function writeCertificate(
  home: Home,
  { caller, accessKeyId }: CallerKey,
  folder: string,
): Promise<void> {
  const request = { principal: caller, accessKeyId };
  const { certificate, privateKey } = await callOperator(home, 'IssueRoleCertificate', request);
  const draft = mkdtempSync(`${folder}-`);
  try {
    writeFileSync(join(draft, CERTIFICATE_FILE), certificate);
    writeFileSync(join(draft, PRIVATE_KEY_FILE), privateKey, { mode: 0o600 });
    renameSync(draft, folder);
    for (const name of ['.', CERTIFICATE_FILE, PRIVATE_KEY_FILE]) leaveToOwner(join(folder, name));
  } catch (error) {
    rmSync(draft, { recursive: true, force: true });
    if (!existsSync(folder)) throw error;
  }
}
