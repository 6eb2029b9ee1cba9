import type { PaymentFact, PlanFact } from "./facts.ts";

/** Who an event is about. At least one of the ids is there. */
export interface Subject {
  /** The owner: a user id, or the code of an organization. */
  readonly userId: string | null;
  readonly customerId: string | null;
  /**
   * The customer is an organization, or the event names one without saying who the customer is. Kinde's own code then
   * assumes the organization, and so do we, unless the customer is known to be the user's.
   */
  readonly mayBeOrganization: boolean;
}

/** What an event says, in our words. */
export type EventContent =
  | { readonly kind: "plan"; readonly fact: PlanFact }
  | { readonly kind: "payment"; readonly fact: PaymentFact }
  /** `email` undefined: the event does not tell the profile. */
  | { readonly kind: "profile"; readonly email: string | null | undefined; readonly name: string | null }
  | { readonly kind: "deleted" };

export type ReadEvent =
  | {
      readonly kind: "read";
      readonly eventId: string;
      readonly atNs: bigint;
      readonly subject: Subject;
      readonly content: EventContent;
    }
  | { readonly kind: "ignored"; readonly reason: string }
  /** Trying again cannot help: the event is dead at once, with the path of the field. */
  | { readonly kind: "permanent"; readonly path: string; readonly message: string };

export const ORGANIZATION_REASON = "the organization is not a customer";
