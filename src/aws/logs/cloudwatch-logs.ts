import type { AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsOperations } from '../endpoint/service.js';
import { createLogService, type LogActions, type LogParts } from './action.js';
import { DESCRIBE_ACTIONS } from './describe.js';
import { SETTING_ACTIONS } from './group-settings.js';
import { checkNameLengths } from './log-groups.js';
import { EVENT_ACTIONS } from './log-events.js';

export const LOGS_ACTIONS: LogActions = {
  ...DESCRIBE_ACTIONS,
  ...EVENT_ACTIONS,
  ...SETTING_ACTIONS,
};

/** The part of CloudWatch Logs (2014-03-28) that has log groups and the HSMs' audit logs. */
export const logsService = (options: LogParts & AuditOptions): AwsOperations =>
  createLogService(
    {
      service: 'logs',
      title: 'CloudWatch Logs',
      actions: LOGS_ACTIONS,
      invalid: 'InvalidParameterException',
      isQuoting: false,
      checkFirst: checkNameLengths,
    },
    options,
  );
