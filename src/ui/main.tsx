/** The entry of the console's page. */
export {}
