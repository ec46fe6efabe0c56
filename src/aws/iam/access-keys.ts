import { newAccessKeyId, newSecretAccessKey } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { parsePrincipal } from '../../auth/principal.js';
import {
  absent,
  putUser,
  unchanged,
  type StoredUser,
} from '../../auth/directory/principal-records.js';
import { on } from '../../auth/policies/service-authorization.js';
import { oneOf, required } from '../../protocol/aws/shapes.js';
import {
  simulatedSeconds,
  limitExceeded,
  noSuchEntity,
  requireUserOrCaller,
  part,
  toDate,
  type IamActions,
  type IamParts,
} from './entities.js';
import * as field from './fields.js';
import { getPage } from './pagination.js';
import { action } from './query-service.js';

/** The actions on users' access keys. A request without a user name applies to the caller. */
export const ACCESS_KEY_ACTIONS: IamActions = {
  CreateAccessKey: action({
    request: { UserName: field.USER },
    access: on.user(),
    run: async (parts, params, caller) => {
      const { directory } = parts;
      const id = newAccessKeyId();
      const secret = newSecretAccessKey();
      const createdAt = simulatedSeconds(parts);
      const owner = requireUserOrCaller(parts, params, caller);
      await directory.change(() => {
        const user = requireUserOrCaller(parts, params, caller);
        const max = LIMITS.iam_access_keys_per_user_max;
        if (user.accessKeys.length >= max) {
          throw limitExceeded(`Cannot exceed quota for AccessKeysPerUser: ${max}`);
        }
        const principal = parsePrincipal(user.arn);
        const bytes = Buffer.from(secret, 'utf8');
        const put = directory.keys.put({ id, secret: bytes, principal, active: true, createdAt });
        const changed = putUser({ ...user, accessKeys: [...user.accessKeys, id] });
        return part([unchanged(user), absent(put)], put, changed);
      });
      return {
        AccessKey: {
          UserName: owner.name,
          AccessKeyId: id,
          Status: 'Active',
          SecretAccessKey: secret,
          CreateDate: toDate(createdAt),
        },
      };
    },
  }),
  ListAccessKeys: action({
    request: { UserName: field.USER, ...field.page },
    access: on.user(),
    run: (parts, params, caller) => {
      const user = requireUserOrCaller(parts, params, caller);
      const sorted = user.accessKeys.toSorted();
      const { items, fields } = getPage(sorted, params, (id) => id);
      const AccessKeyMetadata = items.flatMap((id) => {
        const key = parts.directory.keys.stored(id)?.value;
        if (!key) return [];
        return [
          {
            UserName: user.name,
            AccessKeyId: id,
            Status: key.active ? 'Active' : 'Inactive',
            CreateDate: toDate(key.createdAt),
          },
        ];
      });
      return { AccessKeyMetadata, ...fields };
    },
  }),
  UpdateAccessKey: action({
    request: {
      UserName: field.USER,
      AccessKeyId: required(field.ACCESS_KEY),
      Status: required(oneOf('Active', 'Inactive')),
    },
    access: on.user(),
    run: async (parts, params, caller) => {
      const { AccessKeyId: id, Status } = params;
      await parts.directory.change(() => {
        const { key } = ownKey(parts, requireUserOrCaller(parts, params, caller), id);
        const put = parts.directory.keys.put({ ...key.value, active: Status === 'Active' });
        return part([{ key: put.key, modRevision: key.modRevision }], put);
      });
      return {};
    },
  }),
  DeleteAccessKey: action({
    request: { UserName: field.USER, AccessKeyId: required(field.ACCESS_KEY) },
    access: on.user(),
    run: async (parts, params, caller) => {
      const { AccessKeyId: id } = params;
      await parts.directory.change(() => {
        const user = requireUserOrCaller(parts, params, caller);
        const { path } = ownKey(parts, user, id);
        const accessKeys = user.accessKeys.filter((one) => one !== id);
        return part(
          [unchanged(user)],
          { op: 'delete', key: path },
          putUser({ ...user, accessKeys }),
        );
      });
      return {};
    },
  }),
};

/** @throws NoSuchEntity if the key does not belong to this user */
function ownKey({ directory }: IamParts, user: StoredUser, id: string) {
  const key = user.accessKeys.includes(id) ? directory.keys.stored(id) : undefined;
  if (!key) throw noSuchEntity(`The Access Key with id ${id} cannot be found.`);
  return { key, path: directory.keys.path(id) };
}
