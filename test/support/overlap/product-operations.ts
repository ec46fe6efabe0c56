// The operations of the daemon, from the product's own lists. Each is called `GROUP:NAME`.
import { readFileSync } from 'node:fs';
import { CLOUDHSM_ACTIONS } from '../../../src/aws/cloudhsm/cloudhsm.js';
import { EC2_ACTIONS } from '../../../src/aws/ec2/ec2.js';
import { IAM_ACTIONS } from '../../../src/aws/iam/iam.js';
import { STS_ACTIONS } from '../../../src/aws/iam/sts.js';
import { CLOUDTRAIL_ACTIONS } from '../../../src/aws/logs/cloudtrail.js';
import { LOGS_ACTIONS } from '../../../src/aws/logs/cloudwatch-logs.js';
import { S3_ACTIONS } from '../../../src/aws/s3/action-table.js';
import { packageFile } from '../../../src/core/package-file.js';
import { FAULT_ACTIONS } from '../../../src/operator/faults/fault-actions.js';
import type { Action } from '../../../src/protocol/action.js';
import { isMutating, KMS_ACTIONS } from '../../../src/protocol/aws/kms.js';
import { HSM_SESSION_ACTIONS } from '../../../src/protocol/hsm/session.js';
import { OPERATOR_ACTIONS } from '../../../src/protocol/keyspan/operator.js';
import { readFiles } from '../tidy.js';

export interface ProductOperation {
  readonly name: string;
  /** whether its declaration, or AWS's verb for it, says that it changes nothing */
  readonly isReadOnly: boolean;
}

const READING_VERB = /^(?:Describe|Filter|Get|Head|List|Lookup)/;
const DAEMON_FOLDERS = [
  'audit',
  'auth',
  'aws',
  'cluster',
  'daemon',
  'operator',
  'store',
  'websocket',
];

const toOperations = (
  group: string,
  names: Iterable<string>,
  isReadOnly = (name: string): boolean => READING_VERB.test(name),
): ProductOperation[] =>
  Array.from(names, (name) => ({ name: `${group}:${name}`, isReadOnly: isReadOnly(name) }));

const fromDeclarations = (group: string, actions: [string, Action][]): ProductOperation[] =>
  actions.map(([name, action]) => ({
    name: `${group}:${name}`,
    isReadOnly: action.isReadOnly ?? action.console === 'read',
  }));

/** The files that start work at intervals. */
const listJobs = (): string[] =>
  readFiles(
    packageFile('.').replace(/\/$/, ''),
    DAEMON_FOLDERS.map((folder) => `src/${folder}`),
  )
    .filter(
      ({ path, text }) => path.endsWith('.ts') && /new BackgroundJob\(|setInterval\(/.test(text),
    )
    .map(({ path }) => path.slice('src/'.length));

/** The first place in each row of the table of clean-ups. */
function listCleanUps(): string[] {
  const design = readFileSync(packageFile('src/store/DESIGN.md'), 'utf8');
  const section = design.split(/^## /m).find((text) => text.startsWith('What Keyspan removes'));
  if (!section) throw new Error('src/store/DESIGN.md has no table of clean-ups');
  return Array.from(section.matchAll(/^\| `([^`]+)`/gm), ([, place]) => place);
}

export function listProductOperations(): ProductOperation[] {
  const services = {
    cloudhsm: CLOUDHSM_ACTIONS,
    iam: IAM_ACTIONS,
    sts: STS_ACTIONS,
    ec2: EC2_ACTIONS,
    s3: S3_ACTIONS,
    logs: LOGS_ACTIONS,
    cloudtrail: CLOUDTRAIL_ACTIONS,
  };
  // the operator socket serves the actions of HSM users too, as the WebSocket does those of KMS
  const ofOperator = Object.entries(OPERATOR_ACTIONS).filter(
    ([name]) => !(name in HSM_SESSION_ACTIONS),
  );
  return [
    ...toOperations('kms', Object.keys(KMS_ACTIONS), (name) => !isMutating(name)),
    ...Object.entries(services).flatMap(([group, table]) =>
      toOperations(group, Object.keys(table)),
    ),
    ...fromDeclarations('websocket', Object.entries(HSM_SESSION_ACTIONS)),
    ...toOperations('websocket', [...FAULT_ACTIONS, 'Subscribe']),
    ...fromDeclarations('operator', ofOperator),
    ...toOperations('job', listJobs()),
    ...toOperations('clean-up', listCleanUps()),
  ];
}
