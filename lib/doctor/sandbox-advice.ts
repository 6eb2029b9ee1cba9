/* What a seller should avoid when a sandbox check fails. Every check and scenario needs a row. */

const USAGE = "avoid usage prices";
const YEARLY = "avoid yearly plans";
const ITEMS = "avoid putting adjustments and corrections on the next invoice";
const REFUNDS = "avoid refunding usage that Stripe has received, or credit it from its invoice review";
const ADD_ONS = "avoid add-ons for subscribers";
const INCREASES = "avoid increases while a change, a price move or a cancellation is scheduled";
const TOP_UPS = "avoid automatic top-ups";
const DELETING = "avoid deleting a linked customer in Stripe";
const LINKING = "avoid setting stripeCustomerId yourself";

export const ADVICE = {
  "meter events": USAGE,
  "second meter": "avoid giving two meters one event name",
  "identifier scope": USAGE,
  "summary lag": USAGE,
  duplicates: USAGE,
  "boundary minute": USAGE,
  "late events": "avoid usage prices, or collect each period's last usage from its invoice review",
  "price change": "avoid upgrades between plans with different usage prices",

  "Checkout for a plan": "avoid selling plans in Checkout",
  "Checkout for a pack": "avoid selling packs",
  "promotion code": "avoid promotionCode",
  portal: "avoid the customer portal",

  "plan changes": "avoid changing and cancelling subscriptions through Holdfast",
  upgrade: "avoid upgrades and added seats",
  downgrade: "avoid downgrades, removed seats and moving subscribers to new prices",
  cancellation: "avoid usage prices, or collect a leaving customer's last usage from its invoice review",
  "last invoices": "avoid usage prices, or finalize a leaving customer's last invoice in Stripe",
  "deleted customer": DELETING,
  "summary of a deleted customer": DELETING,
  "missing customer": LINKING,
  "summary of a missing customer": LINKING,

  "start of a year": YEARLY,
  "usage under a yearly fee": "avoid usage prices on yearly plans",
  "change to a yearly fee": "avoid changes from a monthly to a yearly plan",
  "running year": YEARLY,
  "seat under a yearly fee": "avoid upgrades and added seats on yearly plans",
  "corrected yearly fee": "avoid correctFee on yearly plans after the month of the mistake",
  "yearly cancellation": "avoid cancelling yearly plans through Holdfast",
  "yearly renewal": YEARLY,

  "downgrade at a coupon's end": "avoid coupons that last a number of months",
  "change to a monthly fee": "avoid changes from a yearly to a monthly plan",
  "unpaid subscription": "avoid marking subscriptions as unpaid, and let Stripe cancel them instead",
  "uncollectible invoice":
    "avoid marking invoices as uncollectible after the last retry, and leave them open instead",

  "early end of a trial": "avoid endTrial, and selling plans on the hosted page to trials",
  "postponed renewal": "avoid setting trial_end on a subscription that has been paid for",

  "declined upgrade": "avoid upgrades from plans with usage prices",
  "declined seat": "avoid adding seats on plans with usage prices",
  "taxed downgrade": "avoid downgrades and removed seats with automatic tax",
  "credit note": "avoid credit notes on usage lines",
  "corrected fee": "avoid correctFee for subscribers",

  "added usage price": "avoid adding a usage price to a running subscription, which yearly plans also do",
  "invoice items": ITEMS,
  "taxed invoice items": `${ITEMS} with automatic tax`,
  "repeated item": ITEMS,
  "item at a declined upgrade": ITEMS,
  "item at a cancellation": ITEMS,
  "credit on a renewal": REFUNDS,
  "credit on a last invoice": REFUNDS,

  "added add-on": ADD_ONS,
  "declined add-on": ADD_ONS,
  "removed add-on": ADD_ONS,
  "free add-on": "avoid free add-ons for subscribers",
  "corrected add-on": "avoid correctFee for add-ons",
  "yearly add-on": "avoid yearly add-ons for subscribers",
  "paid seat beside a schedule": INCREASES,
  "declined seat beside a schedule": INCREASES,
  "seat beside a cancellation": INCREASES,

  "top-up consent": TOP_UPS,
  "top-up": TOP_UPS,
  "declined top-up": TOP_UPS,
  "top-up with 3-D Secure": TOP_UPS,
  "abandoned top-up": TOP_UPS,
} as const;

export type CheckName = keyof typeof ADVICE;
