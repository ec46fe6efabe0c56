/** Whether a cluster in this state is being migrated or rolled back. */
export const isChangingType = (state: string): boolean =>
  state === 'MODIFY_IN_PROGRESS' || state === 'ROLLBACK_IN_PROGRESS';

/** Whether applications can use a cluster in this state. */
export const isUsable = (state: string): boolean => state === 'ACTIVE' || isChangingType(state);
