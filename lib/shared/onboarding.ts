/** The external id of the customer that the first-run checklist creates. */
export const FIRST_CUSTOMER_ID = "first_customer";
