import { randomUUID } from 'node:crypto';
import { parseArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  absent,
  putDeletions,
  putRole,
  unchanged,
} from '../../auth/directory/principal-records.js';
import {
  allowsSuffix,
  isLinkedService,
  newServiceRole,
  serviceRoleName,
} from '../../auth/directory/service-roles.js';
import { on } from '../../auth/policies/service-authorization.js';
import { required, string } from '../../protocol/aws/shapes.js';
import { action, type QueryResult } from './query-service.js';
import { noSuchEntity, part, requireRole, simulatedSeconds, type IamActions } from './entities.js';
import * as field from './fields.js';
import { describeRole } from './roles.js';

const ROLE_NAME_MAX_CHARS = 64;

/** The actions on service-linked roles. Those on other roles read, tag and describe them. */
export const SERVICE_ROLE_ACTIONS: IamActions = {
  CreateServiceLinkedRole: action({
    request: {
      AWSServiceName: required(string({ min: 1, max: 128, pattern: field.NAME })),
      Description: field.ROLE_DESCRIPTION,
      CustomSuffix: string({ min: 1, max: 64, pattern: field.NAME }),
    },
    access: { ...on.role('iam:AWSServiceName'), isNew: true },
    run: async (
      parts,
      { AWSServiceName: service, CustomSuffix, Description },
      { principal: { account } },
    ) => {
      if (!isLinkedService(service)) {
        const message =
          `Cannot find Service Linked Role template for ${service}. ` +
          'If AWS has one, declare the role with its path in a seed.';
        throw new KeyspanError('AccessDeniedException', message);
      }
      if (CustomSuffix !== undefined && !allowsSuffix(service)) {
        throw new KeyspanError('InvalidInput', `Custom suffix is not allowed for ${service}`);
      }
      const record = {
        ...newServiceRole(account, service, simulatedSeconds(parts)),
        name: serviceRoleName(service, CustomSuffix),
        ...(Description !== undefined && { description: Description }),
      };
      if (record.name.length > ROLE_NAME_MAX_CHARS) {
        const message = `The role name ${record.name} exceeds ${ROLE_NAME_MAX_CHARS} characters.`;
        throw new KeyspanError('InvalidInput', message);
      }
      // as on AWS, these roles may exceed the quota of roles
      await parts.directory.change(() => {
        if (parts.directory.role(account, record.name)) {
          const taken = `Service role name ${record.name} has been taken in this account`;
          throw new KeyspanError('InvalidInput', `${taken}, please try a different suffix.`);
        }
        const put = putRole(record);
        return part([absent(put)], put);
      });
      return { Role: describeRole(parts, record) };
    },
  }),
  /** The task is finished when this returns. It has failed if the service still uses the role. */
  DeleteServiceLinkedRole: action({
    request: field.role,
    access: on.role(),
    run: async (parts, { RoleName }, { principal: { account } }) => {
      let id = '';
      await parts.directory.change(() => {
        const role = requireRole(parts, account, RoleName);
        const { linkedService: service = '', path, name } = role;
        if (!isLinkedService(service)) {
          throw new KeyspanError('InvalidInput', `The role ${name} is not a service-linked role.`);
        }
        id = `task${path}${name}/${randomUUID()}`;
        const users = parts.findServiceResources?.(account, service) ?? [];
        const task = { id, usedBy: users.slice(0, LIMITS.iam_role_usages_max) };
        const earlier = parts.directory.deletionTasks(account, name);
        const tasks = [...earlier, task].slice(-LIMITS.iam_deletion_tasks_max);
        const recorded = putDeletions({ account, name, tasks });
        if (users.length > 0) return part([unchanged(role)], recorded);
        return part([unchanged(role)], recorded, { op: 'delete', key: role.key });
      });
      return { DeletionTaskId: id };
    },
  }),
  GetServiceLinkedRoleDeletionStatus: action({
    request: { DeletionTaskId: required(string({ min: 1, max: 1_000 })) },
    access: on.role(),
    run: ({ directory }, { DeletionTaskId: id }, { principal }) => {
      const role = parseTaskId(id);
      if (!role) throw new KeyspanError('InvalidInput', 'Invalid deletion task id.');
      const task = directory
        .deletionTasks(principal.account, role.name)
        .find((one) => one.id === id);
      if (!task) throw noSuchEntity(`Cannot find the deletion task ${id}.`);
      if (task.usedBy.length === 0) return { Status: 'SUCCEEDED' };
      const Reason = role.path.endsWith('/mrk.kms.amazonaws.com/')
        ? 'Account owns one or more multi-Region keys'
        : 'The role is in use. Delete the resources that use it first.';
      return { Status: 'FAILED', Reason: { Reason, RoleUsageList: groupByRegion(task.usedBy) } };
    },
  }),
};

const TASK_ID = /^task(\/aws-service-role\/[^/]+\/)([^/]+)\/[^/]+$/;

/** The role that the id of a deletion task names. */
export function parseTaskId(id: string): { path: string; name: string } | undefined {
  const [, path, name] = TASK_ID.exec(id) ?? [];
  return path === undefined || name === undefined ? undefined : { path, name };
}

function groupByRegion(arns: readonly string[]): QueryResult[] {
  const getRegion = (arn: string): string | undefined => parseArn(arn)?.region;
  return [...new Set(arns.map(getRegion))].map((Region) => ({
    Region,
    Resources: arns.filter((arn) => getRegion(arn) === Region),
  }));
}
