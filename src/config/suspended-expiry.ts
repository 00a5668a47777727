/** This rule is apart from the settings of a restore, because reactor threads must not load the settings' parser. */

/** Retention would delete the messages and offsets of an old backup before the operator could read them. */
export const suspendsExpiry = ({ restoreFrom }: { readonly restoreFrom: string }): boolean => restoreFrom !== ''
