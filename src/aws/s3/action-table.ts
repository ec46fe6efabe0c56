import type { S3Actions } from './action.js';
import { SETTING_ACTIONS } from './actions/bucket-settings.js';
import { BUCKET_ACTIONS } from './actions/buckets.js';
import { COMPLETE_UPLOAD_ACTIONS } from './actions/complete-upload.js';
import { COPY_OBJECT_ACTIONS } from './actions/copy-object.js';
import { DELETE_OBJECT_ACTIONS } from './actions/delete-objects.js';
import { GET_OBJECT_ACTIONS } from './actions/get-object.js';
import { INERT_SETTING_ACTIONS } from './actions/inert-settings.js';
import { LIST_ACTIONS } from './actions/list-objects.js';
import { OBJECT_ATTRIBUTE_ACTIONS } from './actions/object-attributes.js';
import { PUBLIC_ACCESS_ACTIONS } from './actions/public-access.js';
import { PUT_OBJECT_ACTIONS } from './actions/put-object.js';
import { TAGGING_ACTIONS } from './actions/tagging.js';
import { UPDATE_ENCRYPTION_ACTIONS } from './actions/update-encryption.js';
import { UPLOAD_PART_ACTIONS } from './actions/upload-part.js';
import { UPLOAD_ACTIONS } from './actions/uploads.js';

export const S3_ACTIONS: S3Actions = {
  ...SETTING_ACTIONS,
  ...BUCKET_ACTIONS,
  ...COMPLETE_UPLOAD_ACTIONS,
  ...COPY_OBJECT_ACTIONS,
  ...DELETE_OBJECT_ACTIONS,
  ...GET_OBJECT_ACTIONS,
  ...INERT_SETTING_ACTIONS,
  ...LIST_ACTIONS,
  ...OBJECT_ATTRIBUTE_ACTIONS,
  ...PUBLIC_ACCESS_ACTIONS,
  ...PUT_OBJECT_ACTIONS,
  ...TAGGING_ACTIONS,
  ...UPDATE_ENCRYPTION_ACTIONS,
  ...UPLOAD_PART_ACTIONS,
  ...UPLOAD_ACTIONS,
};
