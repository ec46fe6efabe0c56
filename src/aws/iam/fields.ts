// The request fields that IAM's actions share (IAM API, 2010-05-08).
import {
  integer,
  list,
  pattern,
  required,
  string,
  structure,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';

export const NAME = pattern(
  '[\\w+=,.@-]+',
  'It must contain only alphanumeric characters and/or the following: +=,.@_-',
);
const PATH_REFUSAL =
  'It must begin and end with / and contain only alphanumeric characters and/or / characters.';
export const NEW_USER = string({ min: 1, max: 64, pattern: NAME });
export const USER = string({ min: 1, max: 128, pattern: NAME });
const ROLE = string({ min: 1, max: 64, pattern: NAME });
export const GROUP = string({ min: 1, max: 128, pattern: NAME });
const POLICY = string({ min: 1, max: 128, pattern: NAME });
export const PATH = string({
  min: 1,
  max: 512,
  pattern: pattern('(\\u002F)|(\\u002F[\\u0021-\\u007E]+\\u002F)', PATH_REFUSAL),
});
export const PREFIX = string({ min: 1, max: 512, pattern: pattern('\\u002F[\\u0021-\\u007F]*') });
export const POLICY_PATH = string({
  min: 1,
  max: 512,
  pattern: pattern('((/[A-Za-z0-9\\.,\\+@=_-]+)*)/', PATH_REFUSAL),
});
export const ARN = string({ min: 20, max: 2_048 });
export const DOCUMENT = string({
  min: 1,
  max: 131_072,
  pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+'),
});
/** AWS demands 16 characters, but a seeded key may have a shorter id, and must be revocable. */
export const ACCESS_KEY = string({ min: 3, max: 128, pattern: pattern('[\\w]+') });
export const ROLE_DESCRIPTION = string({
  max: 1_000,
  pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u007E\\u00A1-\\u00FF]*'),
});
export const SESSION_SECONDS = integer({ min: 3_600, max: 43_200 });
const VERSION_ID = string({ pattern: pattern('v[1-9][0-9]*(\\.[A-Za-z0-9-]*)?') });

/** STS uses the same format. */
const TAG_KEY = string({
  min: 1,
  max: 128,
  pattern: pattern('[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]+'),
});
export const TAG_KEYS = list(TAG_KEY, { max: 50 });
export const TAGS = list(
  structure({
    Key: required(TAG_KEY),
    Value: required(
      string({ min: 0, max: 256, pattern: pattern('[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]*') }),
    ),
  }),
  { max: 50 },
);
export type RequestTags = ParamsOf<{ Tags: typeof TAGS }>['Tags'];

export const page = {
  Marker: string({ min: 1, max: 320, pattern: pattern('[\\u0020-\\u00FF]+') }),
  MaxItems: integer({ min: 1, max: 1_000 }),
};
export const user = { UserName: required(USER) };
export const ofUser = { UserName: required(NEW_USER) };
export const group = { GroupName: required(GROUP) };
export const role = { RoleName: required(ROLE) };
export const inline = { PolicyName: required(POLICY) };
export const document = { PolicyDocument: required(DOCUMENT) };
export const managed = { PolicyArn: required(ARN) };
export const boundary = { PermissionsBoundary: required(ARN) };
export const profile = { InstanceProfileName: required(POLICY) };
export const version = { ...managed, VersionId: required(VERSION_ID) };
