/** The thread's part in the life of an actor that has a replica, such as a partition or a coordinator. */
export interface ReplicaLifecycle {
  /** Returns what the thread itself knows of the replica, as plain data for the thread to which it moves. */
  exportState(): unknown
  /** Called before the actor begins to close. */
  closing(): void
  /** Called once the actor has closed without an error. */
  closed(): Promise<void>
}
