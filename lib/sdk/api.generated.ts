// Generated from the OpenAPI document by `npm run codegen`. Do not edit.

/**
 * Why a job may not start, with the numbers of that moment
 */
export type Refusal =
  | {
      code: "limit_reached";
      requestedUnits: number;
      usedUnits: number;
      heldUnits: number;
      limitUnits: number;
      freeUnits: number;
      nextCycleStartMs: number;
    }
  | {
      code: "held_by_running_jobs";
      requestedUnits: number;
      usedUnits: number;
      heldUnits: number;
      limitUnits: number;
      freeUnits: number;
      nextCycleStartMs: number;
      earliestLeaseExpiresAtMs: number;
    }
  | {
      code: "limit_unknown";
      retryAfterMs: number;
    }
  | {
      code: "rate_limited";
      limitPerMinute: number;
      retryAfterMs: number;
    }
  | {
      code: "no_plan";
    }
  | {
      code: "cycle_ended";
      cycle: string;
    }
  | {
      code: "payment_overdue";
      overdueSinceMs: number;
      blockedSinceMs: number;
    }
  | {
      code: "out_of_range";
      field: string;
      minimum: number;
      maximum: number;
      message: string;
    }
  | {
      code: "key_conflict";
      message: string;
    };

export interface Api {
  operations: Operations;
  problems: Problems;
}
export interface Operations {
  startJob: {
    input: {
      /**
       * Chosen by the caller and kept across its retries
       */
      key: string;
      /**
       * Units to hold, or "auto" for an estimate from recent jobs of the same kind
       */
      units: number | "auto";
      /**
       * Required with "auto": the hold until there is history
       */
      fallbackUnits?: number;
      /**
       * The key of a feature. Defaults to tokens
       */
      feature?: string;
      /**
       * Up to 10 labels of up to 128 characters, stored as strings
       */
      metadata?: {
        [k: string]: string | number | boolean;
      };
      /**
       * Stored on the job and ignored on replay, so that a worker can recognize its own job
       */
      workerId?: string;
      /**
       * Smallest hold to accept when there is not room for all, as a hard cap
       */
      acceptUnits?: number;
      kind?: string;
      leaseMs?: number;
      /**
       * Runs the job on the built-in step runner, one scheduled mutation a step
       */
      runner?: {
        steps: number;
        /**
         * Units charged by each step
         */
        stepUnits: number;
        stepMs: number;
        endAs?: "completed" | "failed" | "cancelled";
      };
    };
    output: {
      job: Job;
      replayed: boolean;
      limit: Limit;
    };
  };
  listJobs: {
    input: {
      /**
       * With it jobs come by the end of their lease, the latest first, and of those that run the earliest
       */
      status?: "running" | "completed" | "failed" | "cancelled" | "capped" | "expired";
      kind?: string;
      /**
       * The cursor of the page before
       */
      cursor?: string;
      limit?: number;
    };
    output: {
      jobs: Job[];
      cursor: string | null;
    };
  };
  previewJob: {
    input: {
      /**
       * Chosen by the caller and kept across its retries
       */
      key?: string;
      /**
       * Units to hold, or "auto" for an estimate from recent jobs of the same kind
       */
      units: number | "auto";
      /**
       * Required with "auto": the hold until there is history
       */
      fallbackUnits?: number;
      /**
       * The key of a feature. Defaults to tokens
       */
      feature?: string;
      /**
       * Up to 10 labels of up to 128 characters, stored as strings
       */
      metadata?: {
        [k: string]: string | number | boolean;
      };
      /**
       * Stored on the job and ignored on replay, so that a worker can recognize its own job
       */
      workerId?: string;
      /**
       * Smallest hold to accept when there is not room for all, as a hard cap
       */
      acceptUnits?: number;
      kind?: string;
      leaseMs?: number;
      /**
       * Runs the job on the built-in step runner, one scheduled mutation a step
       */
      runner?: {
        steps: number;
        /**
         * Units charged by each step
         */
        stepUnits: number;
        stepMs: number;
        endAs?: "completed" | "failed" | "cancelled";
      };
    };
    output:
      | {
          kind: "would_admit";
          requestedUnits: number;
          /**
           * The hold that would be given
           */
          heldUnits: number;
          usedUnits: number;
          freeUnits: number | null;
          limit: Limit;
        }
      | {
          kind: "would_refuse";
          refusal: Refusal;
        };
  };
  listEstimates: {
    input: {
      /**
       * The key of a feature. Defaults to tokens
       */
      feature?: string;
      kind?: string;
    };
    output: {
      kinds: {
        kind: string;
        jobs: number;
        p50UsedUnits: number;
        p90UsedUnits: number;
        p99UsedUnits: number;
        p50UsedShare: number;
        p90UsedShare: number;
        cappedShare: number;
        lockedUnits: number;
        suggestedUnits: number;
      }[];
    };
  };
  getJob: {
    input: {
      jobId: string;
    };
    output: {
      job: Job;
    };
  };
  chargeStep: {
    input: {
      jobId: string;
      /**
       * Steps are numbered from 1; a repeat charges once
       */
      step: number;
      /**
       * Units that this step used
       */
      units: number;
      /**
       * The fence of the job as last answered
       */
      fence: number;
    };
    output: {
      job: Job;
      chargedUnits: number;
      /**
       * True when the step passed the hold and the job was settled as capped
       */
      capped: boolean;
      replayed: boolean;
    };
  };
  renewLease: {
    input: {
      jobId: string;
      /**
       * The fence as last answered; needed unless taking over
       */
      fence?: number;
      /**
       * Moves the fence on, so that an older worker loses the job
       */
      takeOver?: boolean;
    };
    output: {
      job: Job;
    };
  };
  extendHold: {
    input: {
      jobId: string;
      /**
       * Units to add to the hold
       */
      units: number;
      /**
       * The hold that they are added to, as last answered. With it the call may be sent again: the hold becomes the sum of both, once
       */
      heldUnits?: number;
      /**
       * The fence of the job as last answered
       */
      fence: number;
    };
    output: {
      job: Job;
    };
  };
  settleJob: {
    input: {
      jobId: string;
      /**
       * Marks usedUnits as an estimate
       */
      estimated?: boolean;
      outcome: "completed" | "failed" | "cancelled";
      /**
       * Total usage. It never lowers what was charged. After the lease has ended it is kept as lateUnits and not billed
       */
      usedUnits?: number;
      /**
       * The fence of the job as last answered
       */
      fence?: number;
    };
    output: {
      job: Job;
      replayed: boolean;
    };
  };
  killRunner: {
    input: {
      jobId: string;
    };
    output: {
      job: Job;
    };
  };
  getUsage: {
    input: {
      /**
       * The key of a feature. Defaults to tokens
       */
      feature?: string;
    };
    output: {
      accountId: string;
      feature: string;
      cycle: {
        name: string;
        startMs: number;
        endMs: number;
      };
      /**
       * Usage of ended jobs and of events
       */
      usedUnits: number;
      /**
       * Unbilled: reported after a job had ended
       */
      lateUnits: number;
      /**
       * Unbilled: reported beyond a job's hold
       */
      overCapUnits: number;
      /**
       * What running jobs hold, with what they have charged so far: each job in `running` has its own
       */
      heldUnits: number;
      /**
       * known: limit.limitUnits is a number; unlimited: the plan has no limit; unknown: it was not read yet, or over ten minutes ago
       */
      limitState: "known" | "unlimited" | "unknown";
      /**
       * null when limitState is unknown
       */
      limit: Limit | null;
      /**
       * How long ago the limit was asked for; null when limitState is unknown
       */
      limitAgeMs: number | null;
      /**
       * A number when limitState is known, else null
       */
      freeUnits: number | null;
      /**
       * At most 100, those whose lease ends first; GET /jobs?status=running lists all
       */
      running: Job[];
    };
  };
  recordUsageEvents: {
    input: {
      /**
       * @maxItems 500
       */
      events: {
        /**
         * Idempotency key, unique per customer
         */
        key: string;
        /**
         * The key of a feature. Defaults to tokens
         */
        feature?: string;
        /**
         * Units that were used
         */
        units: number;
        /**
         * With a service key: overrides the Holdfast-Customer header
         */
        customer?: string;
        /**
         * When it happened, at most 35 days ago. Defaults to now
         */
        atMs?: number;
        /**
         * Up to 10 labels of up to 128 characters, stored as strings
         */
        metadata?: {
          [k: string]: string | number | boolean;
        };
        /**
         * Refuse the event unless it fits within the limit, counting holds
         */
        enforce?: boolean;
      }[];
    };
    output: {
      results: {
        status: "recorded" | "duplicate" | "conflict" | "refused" | "invalid";
        /**
         * Present for conflict, refused and invalid
         */
        reason?: string;
        refusal?: Refusal;
      }[];
    };
  };
  getUsageSummary: {
    input: {
      /**
       * The key of a feature. Defaults to tokens
       */
      feature?: string;
      /**
       * The month a cycle starts in, UTC; left out it is the current one
       */
      cycle?: string;
      groupBy?: string;
    };
    output: {
      feature: string;
      cycle: {
        name: string;
        startMs: number;
        endMs: number;
      };
      groupBy: string;
      /**
       * Metadata keys seen in this cycle
       */
      metadataKeys: string[];
      totalUnits: number;
      /**
       * UTC days in order; other groups by units, largest first
       */
      groups: {
        key: string;
        units: number;
        count: number;
      }[];
      /**
       * Usage that has no value for groupBy
       */
      ungroupedUnits: number;
      /**
       * Usage of values beyond the first 500
       */
      otherUnits: number;
    };
  };
  getStatement: {
    input: {
      /**
       * The month a cycle starts in, UTC; left out it is the current one
       */
      cycle?: string;
      /**
       * Defaults to the Accept header, else JSON
       */
      format?: "json" | "csv";
    };
    output: {
      cycle: {
        name: string;
        startMs: number;
        endMs: number;
      };
      isOpen: boolean;
      /**
       * Excludes subscription fees, discounts, taxes and the provider's rounding
       */
      isEstimate: true;
      currency: string | null;
      /**
       * An exact decimal in the main unit of the currency; null if unknown
       */
      amount: string | null;
      /**
       * An exact decimal in the main unit of the currency; null if unknown
       */
      projectedAmount: string | null;
      /**
       * One per feature and agreement
       */
      lines: {
        feature: string;
        name: string;
        plan: string | null;
        agreementId: string | null;
        /**
         * The ledger's total, including corrections
         */
        units: number;
        /**
         * Written off or carried over by an operator
         */
        correctionUnits: number;
        /**
         * Expected at the end of the cycle
         */
        projectedUnits: number;
        /**
         * An exact decimal in the main unit of the currency; null if unknown
         */
        unitPrice: string | null;
        /**
         * An exact decimal in the main unit of the currency; null if unknown
         */
        correctionAmount: string | null;
        currency: string | null;
        /**
         * An exact decimal in the main unit of the currency; null if unknown
         */
        amount: string | null;
        /**
         * An exact decimal in the main unit of the currency; null if unknown
         */
        projectedAmount: string | null;
        reconciliation:
          | "proven"
          | "repaired"
          | "confirmed"
          | "on_its_way"
          | "failing"
          | "unreadable"
          | "error"
          | "needs_review"
          | "accepted"
          | "empty"
          | "kept_here"
          | "unmetered";
        /**
         * The provider's meter at its last check
         */
        providerUnits: number | null;
      }[];
    };
  };
  putCustomer: {
    input: {
      externalId: string;
      name?: string;
      email?: string | null;
      /**
       * The key of a local plan; null removes it
       */
      plan?: string | null;
      /**
       * Replaces all of the customer's own limits. null is unlimited
       */
      limits?: {
        [k: string]: number | null;
      };
      kindeUserId?: string;
      kindeOrgCode?: string;
    };
    output: {
      customer: Customer;
      created: boolean;
    };
  };
  getCustomer: {
    input: {
      externalId: string;
    };
    output: {
      customer: Customer;
      usage: {
        feature: string;
        cycle: {
          name: string;
          startMs: number;
          endMs: number;
        };
        /**
         * Usage of ended jobs and of events
         */
        usedUnits: number;
        /**
         * Unbilled: reported after a job had ended
         */
        lateUnits: number;
        /**
         * Unbilled: reported beyond a job's hold
         */
        overCapUnits: number;
        /**
         * What running jobs hold, with what they have charged so far: each job in `running` has its own
         */
        heldUnits: number;
        /**
         * known: limit.limitUnits is a number; unlimited: the plan has no limit; unknown: it was not read yet, or over ten minutes ago
         */
        limitState: "known" | "unlimited" | "unknown";
        /**
         * null when limitState is unknown
         */
        limit: Limit | null;
        /**
         * How long ago the limit was asked for; null when limitState is unknown
         */
        limitAgeMs: number | null;
        /**
         * A number when limitState is known, else null
         */
        freeUnits: number | null;
      }[];
    };
  };
  deleteCustomer: {
    input: {
      externalId: string;
    };
    output: {
      externalId: string;
      removed: true;
    };
  };
  listCustomers: {
    input: {
      /**
       * The cursor of the page before
       */
      cursor?: string;
      limit?: number;
    };
    output: {
      customers: Customer[];
      cursor: string | null;
    };
  };
  createLink: {
    input: {
      /**
       * http or https; after the host it is kept byte for byte
       */
      target: string;
      /**
       * 1 to 64 of A-Z a-z 0-9 _ -, kept as typed; random when left out
       */
      code?: string;
      title?: string;
      capUnits?: number | null;
      /**
       * Where clicks over the cap lead; null is a 410 page
       */
      overCapTarget?: string | null;
      /**
       * Append the visitor's query parameters to the target. Defaults to false
       */
      forwardQuery?: boolean;
      /**
       * When the link expires; null is never
       */
      expiresAtMs?: number | null;
      /**
       * Where an expired link leads; null is a 410 page
       */
      expiredTarget?: string | null;
      /**
       * Replaces all tags. Up to 64 characters each
       *
       * @maxItems 20
       */
      tags?: string[];
    };
    output: {
      link: Link;
    };
  };
  listLinks: {
    input: {
      /**
       * The cursor of the page before
       */
      cursor?: string;
      limit?: number;
      /**
       * Only links with this tag. A page may be short and still have a cursor
       */
      tag?: string;
    };
    output: {
      links: Link[];
      cursor: string | null;
    };
  };
  getLink: {
    input: {
      linkId: string;
    };
    output: {
      link: Link;
    };
  };
  updateLink: {
    input: {
      linkId: string;
      /**
       * http or https; after the host it is kept byte for byte
       */
      target?: string;
      isActive?: boolean;
      title?: string;
      capUnits?: number | null;
      /**
       * Where clicks over the cap lead; null is a 410 page
       */
      overCapTarget?: string | null;
      /**
       * Append the visitor's query parameters to the target. Defaults to false
       */
      forwardQuery?: boolean;
      /**
       * When the link expires; null is never
       */
      expiresAtMs?: number | null;
      /**
       * Where an expired link leads; null is a 410 page
       */
      expiredTarget?: string | null;
      /**
       * Replaces all tags. Up to 64 characters each
       *
       * @maxItems 20
       */
      tags?: string[];
    };
    output: {
      link: Link;
    };
  };
  removeLink: {
    input: {
      linkId: string;
    };
    output: {
      linkId: string;
      removed: true;
    };
  };
  getLinkStats: {
    input: {
      linkId: string;
      /**
       * Start of the span; a week before its end when left out
       */
      fromMs?: number;
      /**
       * End of the span, not included; now when left out
       */
      untilMs?: number;
    };
    output: {
      hours: {
        /**
         * The first instant of the hour, UTC
         */
        hourMs: number;
        /**
         * Clicks by class; billable ones are billed
         */
        clicks: {
          [k: string]: number;
        };
      }[];
      /**
       * Where to go on when the span was too full for one answer
       */
      nextFromMs: number | null;
    };
  };
  importLinks: {
    input: {
      /**
       * Validate the file without creating links
       */
      dryRun?: "true" | "false";
    };
    output: {
      created: number;
      /**
       * Links that already exist with the same code and target
       */
      skipped: number;
      errors: {
        /**
         * From 1, counting the header and empty rows
         */
        row: number;
        cause: string;
      }[];
    };
  };
  getLinkBreakdown: {
    input: {
      linkId: string;
    };
    output: {
      referrers: {
        name: string;
        clicks: number;
      }[];
      devices: {
        name: string;
        clicks: number;
      }[];
      browsers: {
        name: string;
        clicks: number;
      }[];
      /**
       * Billable clicks recorded before this installation kept breakdowns
       */
      earlierClicks: number;
    };
  };
  listEntries: {
    input: {
      /**
       * The month a cycle starts in, UTC; left out it is the current one
       */
      cycle?: string;
      /**
       * Left out: every feature
       */
      feature?: string;
      /**
       * Also the rows that count for nothing, such as clicks of bots
       */
      all?: "true" | "false";
      cursor?: string;
      /**
       * Rows of a page, 50 when left out; JSON only
       */
      limit?: number;
      /**
       * CSV only: start with a byte order mark, so that spreadsheets read the file as UTF-8
       */
      bom?: "true" | "false";
      /**
       * Left out: as the Accept header says, else JSON
       */
      format?: "json" | "csv" | "ndjson";
    };
    output: {
      cycle: {
        name: string;
        startMs: number;
        endMs: number;
      };
      /**
       * In time order. A page may be short, or empty, and have a next one
       */
      entries: Entry[];
      /**
       * null after the last page
       */
      cursor: string | null;
    };
  };
  getEntry: {
    input: {
      entryId: string;
    };
    output: {
      entry: Entry;
      cycle: {
        name: string;
        startMs: number;
        endMs: number;
      };
      /**
       * The agreement of its meter; null without one
       */
      agreement: {
        planKey: string | null;
        /**
         * When it began
         */
        fromMs: number;
      } | null;
      /**
       * The cap of the link, and the clicks billed on it in all
       */
      cap: {
        capUnits: number;
        billedUnits: number;
      } | null;
      /**
       * How the job of this row ended; null for a row of no job
       */
      job: {
        status: "completed" | "failed" | "cancelled" | "capped" | "expired";
        heldUnits: number;
        usedUnits: number;
        overCapUnits: number;
      } | null;
      /**
       * The meter that its units were moved to, of which the totals below are; null when they were not moved
       */
      moved: {
        /**
         * The row that moved it
         */
        entryId: string;
        /**
         * When it was moved
         */
        bookedAtMs: number;
        agreementId: string | null;
        planKey: string | null;
        cycle: string;
      } | null;
      /**
       * The total of its meter in the ledger now
       */
      ledgerUnits: number;
      /**
       * The last total of its meter that the provider is known to have
       */
      confirmed: {
        totalUnits: number;
        atMs: number;
      } | null;
      /**
       * What the provider's own meter showed when it was read last; reading is null before that
       */
      proof: {
        /**
         * false: the account has no customer at the provider
         */
        isAtProvider: boolean;
        /**
         * What can be said of the meter now
         */
        standing:
          | "proven"
          | "repaired"
          | "confirmed"
          | "on_its_way"
          | "failing"
          | "unreadable"
          | "error"
          | "needs_review"
          | "accepted"
          | "empty"
          | "kept_here"
          | "unmetered";
        reading: {
          /**
           * What the provider showed, before a repair
           */
          foundUnits: number | null;
          /**
           * What it was left at; null: not readable
           */
          meterUnits: number | null;
          /**
           * What the ledger had at that time
           */
          ledgerUnits: number;
          /**
           * kept_here: no provider has this meter, and our own copy of the total agrees or was written anew; nothing was read there
           */
          status: "proven" | "kept_here" | "repaired_and_confirmed" | "error" | "needs_review" | "unreadable";
          /**
           * When it was found last
           */
          atMs: number;
          /**
           * Whether a later run has found the same again
           */
          isSeenAgain: boolean;
        } | null;
      };
      /**
       * Why it was billed, or was not, in words, with times in UTC
       */
      why: {
        title: string;
        reasons: string[];
      };
    };
  };
  createReminder: {
    input: {
      /**
       * Chosen by the caller and kept across its retries
       */
      key: string;
      /**
       * Line breaks are its only control characters
       */
      text: string;
      /**
       * A second to 366 days from now
       */
      dueAtMs: number;
    };
    output: {
      reminder: Reminder;
      replayed: boolean;
    };
  };
  listReminders: {
    input: {
      /**
       * The cursor of the page before
       */
      cursor?: string;
      limit?: number;
      /**
       * Left out: all, the latest due first. Waiting ones: what is due next first
       */
      status?: "waiting" | "delivered" | "cancelled";
    };
    output: {
      reminders: Reminder[];
      cursor: string | null;
    };
  };
  cancelReminder: {
    input: {
      reminderId: string;
    };
    output: {
      reminder: Reminder;
    };
  };
  listEvents: {
    input: {
      /**
       * The cursor of the page before
       */
      cursor?: string;
      limit?: number;
    };
    output: {
      events: BillingEvent[];
      cursor: string | null;
    };
  };
}
/**
 * One admitted job
 */
export interface Job {
  id: string;
  key: string;
  kind: string;
  feature: string;
  status: "running" | "completed" | "failed" | "cancelled" | "capped" | "expired";
  requestedUnits: number;
  /**
   * Size of the hold, also after its end
   */
  heldUnits: number;
  usedUnits: number;
  /**
   * Held minus used once the job has ended, else 0
   */
  returnedUnits: number;
  /**
   * Use reported beyond the hold, recorded and not charged
   */
  overCapUnits: number;
  /**
   * The last charged step
   */
  step: number;
  fence: number;
  leaseMs: number;
  /**
   * The instant at which the lease ends; 28 days after the start at the latest
   */
  leaseExpiresAtMs: number;
  /**
   * The cycle that admitted the job, named by its month
   */
  cycle: string;
  /**
   * Instant of the admission
   */
  startedAtMs: number;
  endedAtMs: number | null;
  runner: {
    steps: number;
    stepUnits: number;
    stepMs: number;
    endAs: "completed" | "failed" | "cancelled";
  } | null;
  /**
   * Usage reported after the job had ended; recorded and not billed
   */
  lateUnits: number;
  metadata: {
    [k: string]: string;
  };
  /**
   * The caller settled with an estimate
   */
  estimated: boolean;
  /**
   * Only a service key can change this job
   */
  startedByService: boolean;
  workerId: string | null;
}
/**
 * The limit that the answer was checked against
 */
export interface Limit {
  /**
   * null is unlimited
   */
  limitUnits: number | null;
  /**
   * When the limit was read from its provider
   */
  readAtMs: number;
  /**
   * True when the provider could not be read and the last limit serves
   */
  stale: boolean;
  provider: "fixed" | "kinde";
}
/**
 * One of your customers
 */
export interface Customer {
  /**
   * Your own id for the customer
   */
  externalId: string;
  /**
   * The id that operator routes use
   */
  accountId: string;
  name: string;
  email: string | null;
  /**
   * The key of the local plan, or of the plan in Kinde
   */
  plan: string | null;
  /**
   * The customer's own limits, which override the plan's
   */
  limits: {
    [k: string]: number | null;
  };
  kindeUserId: string | null;
  kindeOrgCode: string | null;
  provider: "fixed" | "kinde";
  createdAtMs: number;
}
/**
 * A short link
 */
export interface Link {
  id: string;
  code: string;
  /**
   * The short address
   */
  url: string;
  /**
   * The exact Location that is sent
   */
  target: string;
  /**
   * The host of the target for a person, in Unicode if it was typed so
   */
  displayHost: string;
  title: string;
  capUnits: number | null;
  overCapTarget: string | null;
  forwardQuery: boolean;
  expiresAtMs: number | null;
  expiredTarget: string | null;
  tags: string[];
  isActive: boolean;
  /**
   * Billable clicks so far
   */
  billedUnits: number;
  createdAtMs: number;
}
/**
 * One row of the ledger. It is never changed
 */
export interface Entry {
  id: string;
  /**
   * The agreement it is billed under; null: none was in force, and nothing is sent
   */
  agreementId: string | null;
  feature: string;
  /**
   * The cycle it is booked in, named by its month
   */
  cycle: string;
  /**
   * Counts once: of a click its random key, of a job the job
   */
  key: string;
  /**
   * 0: not billed. Below 0: a correction
   */
  units: number;
  /**
   * When it happened; of a correction, when what it corrects did
   */
  atMs: number;
  /**
   * When the row was written
   */
  bookedAtMs: number;
  /**
   * What a row of the ledger came from
   */
  origin:
    | {
        kind: "click";
        linkId: string;
        code: string;
        class: "billable" | "inactive" | "head" | "prefetch" | "bot" | "over_cap";
        /**
         * Why it has this class
         */
        rule: string;
        referrer: string | null;
        agent: string | null;
      }
    | {
        kind: "job";
        jobId: string;
        jobKey: string;
        /**
         * The cycle whose limit the job was held against
         */
        budgetCycle: string;
      }
    | {
        kind: "event";
        eventKey: string;
        metadata: {
          [k: string]: string;
        };
      }
    | {
        kind: "move";
        /**
         * The row that this one corrects
         */
        correctsEntryId: string;
      }
    | {
        kind: "take_back";
        /**
         * The row that this one corrects
         */
        correctsEntryId: string;
      }
    | {
        kind: "carry_over";
        /**
         * The review that decided about it
         */
        reviewId: string;
      }
    | {
        kind: "write_off";
        /**
         * The review that decided about it
         */
        reviewId: string;
      };
}
/**
 * A message to your later self
 */
export interface Reminder {
  id: string;
  key: string;
  text: string;
  dueAtMs: number;
  status: "waiting" | "delivered" | "cancelled";
  /**
   * The month, UTC, whose credit it took
   */
  period: string;
  createdAtMs: number;
  deliveredAtMs: number | null;
  cancelledAtMs: number | null;
  readAtMs: number | null;
}
/**
 * A billing event as it was received
 */
export interface BillingEvent {
  id: string;
  /**
   * As the provider signed it; null for a body that is no event
   */
  eventId: string | null;
  type: string | null;
  /**
   * null while it is not known whose it is
   */
  accountId: string | null;
  occurredAtMs: number | null;
  receivedAtMs: number;
  /**
   * When its last copy came
   */
  lastSeenAtMs: number;
  status: "received" | "processing" | "applied" | "ignored" | "failed" | "dead" | "quarantined";
  /**
   * What became of it, in words
   */
  result: string | null;
  error: string | null;
  attempts: number;
  nextAttemptAtMs: number | null;
  /**
   * Deliveries so far, copies included
   */
  seenCount: number;
}
export interface Problems {
  invalid: Problem & {
    code?: "invalid";
  } & InvalidProblem;
  out_of_range: Problem & {
    code?: "out_of_range";
  } & OutOfRangeProblem;
  unauthorized: Problem & {
    code?: "unauthorized";
  } & UnauthorizedProblem;
  webhook_refused: Problem & {
    code?: "webhook_refused";
  } & WebhookRefusedProblem;
  limit_reached: Problem & {
    code?: "limit_reached";
  } & LimitReachedProblem;
  held_by_running_jobs: Problem & {
    code?: "held_by_running_jobs";
  } & HeldByRunningJobsProblem;
  no_plan: Problem & {
    code?: "no_plan";
  } & NoPlanProblem;
  no_credits: Problem & {
    code?: "no_credits";
  } & NoCreditsProblem;
  payment_overdue: Problem & {
    code?: "payment_overdue";
  } & PaymentOverdueProblem;
  forbidden: Problem & {
    code?: "forbidden";
  } & ForbiddenProblem;
  not_found: Problem & {
    code?: "not_found";
  } & NotFoundProblem;
  method_not_allowed: Problem & {
    code?: "method_not_allowed";
  } & MethodNotAllowedProblem;
  key_conflict: Problem & {
    code?: "key_conflict";
  } & KeyConflictProblem;
  customer_conflict: Problem & {
    code?: "customer_conflict";
  } & CustomerConflictProblem;
  cycle_ended: Problem & {
    code?: "cycle_ended";
  } & CycleEndedProblem;
  code_taken: Problem & {
    code?: "code_taken";
  } & CodeTakenProblem;
  limit_of_plan: Problem & {
    code?: "limit_of_plan";
  } & LimitOfPlanProblem;
  lease_lost: Problem & {
    code?: "lease_lost";
  } & LeaseLostProblem;
  not_running: Problem & {
    code?: "not_running";
  } & NotRunningProblem;
  step_conflict: Problem & {
    code?: "step_conflict";
  } & StepConflictProblem;
  too_late: Problem & {
    code?: "too_late";
  } & TooLateProblem;
  event_running: Problem & {
    code?: "event_running";
  } & EventRunningProblem;
  review_conflict: Problem & {
    code?: "review_conflict";
  } & ReviewConflictProblem;
  too_large: Problem & {
    code?: "too_large";
  } & TooLargeProblem;
  unsupported_encoding: Problem & {
    code?: "unsupported_encoding";
  } & UnsupportedEncodingProblem;
  rate_limited: Problem & {
    code?: "rate_limited";
  } & RateLimitedProblem;
  too_many_requests: Problem & {
    code?: "too_many_requests";
  } & TooManyRequestsProblem;
  internal: Problem & {
    code?: "internal";
  } & InternalProblem;
  limit_unknown: Problem & {
    code?: "limit_unknown";
  } & LimitUnknownProblem;
  busy: Problem & {
    code?: "busy";
  } & BusyProblem;
  unavailable: Problem & {
    code?: "unavailable";
  } & UnavailableProblem;
}
/**
 * An error (RFC 9457). Match on `code`; the numbers of a refusal are further members.
 */
export interface Problem {
  type: string;
  code:
    | "invalid"
    | "out_of_range"
    | "unauthorized"
    | "webhook_refused"
    | "limit_reached"
    | "held_by_running_jobs"
    | "no_plan"
    | "no_credits"
    | "payment_overdue"
    | "forbidden"
    | "not_found"
    | "method_not_allowed"
    | "key_conflict"
    | "customer_conflict"
    | "cycle_ended"
    | "code_taken"
    | "limit_of_plan"
    | "lease_lost"
    | "not_running"
    | "step_conflict"
    | "too_late"
    | "event_running"
    | "review_conflict"
    | "too_large"
    | "unsupported_encoding"
    | "rate_limited"
    | "too_many_requests"
    | "internal"
    | "limit_unknown"
    | "busy"
    | "unavailable";
  title: string;
  status: number;
  detail: string;
  /**
   * What a person can do about a refusal, in words
   */
  next?: string;
  errors?: {
    path: string;
    message: string;
  }[];
}
export interface InvalidProblem {
  code: "invalid";
}
export interface OutOfRangeProblem {
  code: "out_of_range";
  field: string;
  minimum: number;
  maximum: number;
}
export interface UnauthorizedProblem {
  code: "unauthorized";
}
export interface WebhookRefusedProblem {
  code: "webhook_refused";
}
export interface LimitReachedProblem {
  code: "limit_reached";
  requestedUnits: number;
  usedUnits: number;
  heldUnits: number;
  limitUnits: number;
  freeUnits: number;
  nextCycleStartMs: number;
}
export interface HeldByRunningJobsProblem {
  code: "held_by_running_jobs";
  requestedUnits: number;
  usedUnits: number;
  heldUnits: number;
  limitUnits: number;
  freeUnits: number;
  nextCycleStartMs: number;
  earliestLeaseExpiresAtMs: number;
}
export interface NoPlanProblem {
  code: "no_plan";
}
export interface NoCreditsProblem {
  code: "no_credits";
}
export interface PaymentOverdueProblem {
  code: "payment_overdue";
  overdueSinceMs: number;
  blockedSinceMs: number;
}
export interface ForbiddenProblem {
  code: "forbidden";
}
export interface NotFoundProblem {
  code: "not_found";
}
export interface MethodNotAllowedProblem {
  code: "method_not_allowed";
}
export interface KeyConflictProblem {
  code: "key_conflict";
}
export interface CustomerConflictProblem {
  code: "customer_conflict";
}
export interface CycleEndedProblem {
  code: "cycle_ended";
  cycle: string;
}
export interface CodeTakenProblem {
  code: "code_taken";
}
export interface LimitOfPlanProblem {
  code: "limit_of_plan";
}
export interface LeaseLostProblem {
  code: "lease_lost";
  job: Job;
}
export interface NotRunningProblem {
  code: "not_running";
  job: Job;
}
export interface StepConflictProblem {
  code: "step_conflict";
  job: Job;
  expectedStep: number;
  /**
   * If the last step was repeated with a different amount: the first amount
   */
  recordedUnits?: number;
  requestedUnits?: number;
}
export interface TooLateProblem {
  code: "too_late";
}
export interface EventRunningProblem {
  code: "event_running";
}
export interface ReviewConflictProblem {
  code: "review_conflict";
}
export interface TooLargeProblem {
  code: "too_large";
  maximumBytes: number;
}
export interface UnsupportedEncodingProblem {
  code: "unsupported_encoding";
}
export interface RateLimitedProblem {
  code: "rate_limited";
  limitPerMinute: number;
  retryAfterMs: number;
}
export interface TooManyRequestsProblem {
  code: "too_many_requests";
  retryAfterMs?: number;
}
export interface InternalProblem {
  code: "internal";
  errorId?: string;
}
export interface LimitUnknownProblem {
  code: "limit_unknown";
  retryAfterMs: number;
}
export interface BusyProblem {
  code: "busy";
  retryAfterMs?: number;
}
export interface UnavailableProblem {
  code: "unavailable";
  retryAfterMs?: number;
  errorId?: string;
}

export const ROUTES = {
  startJob: ["POST", "/jobs"],
  listJobs: ["GET", "/jobs"],
  previewJob: ["POST", "/jobs/preview"],
  listEstimates: ["GET", "/jobs/estimates"],
  getJob: ["GET", "/jobs/{jobId}"],
  chargeStep: ["POST", "/jobs/{jobId}/charge"],
  renewLease: ["POST", "/jobs/{jobId}/heartbeat"],
  extendHold: ["POST", "/jobs/{jobId}/extend"],
  settleJob: ["POST", "/jobs/{jobId}/settle"],
  killRunner: ["POST", "/jobs/{jobId}/kill"],
  getUsage: ["GET", "/usage"],
  recordUsageEvents: ["POST", "/usage/events"],
  getUsageSummary: ["GET", "/usage/summary"],
  getStatement: ["GET", "/usage/statement"],
  putCustomer: ["PUT", "/customers/{externalId}"],
  getCustomer: ["GET", "/customers/{externalId}"],
  deleteCustomer: ["DELETE", "/customers/{externalId}"],
  listCustomers: ["GET", "/customers"],
  createLink: ["POST", "/links"],
  listLinks: ["GET", "/links"],
  getLink: ["GET", "/links/{linkId}"],
  updateLink: ["PATCH", "/links/{linkId}"],
  removeLink: ["DELETE", "/links/{linkId}"],
  getLinkStats: ["GET", "/links/{linkId}/stats"],
  importLinks: ["POST", "/links/import"],
  getLinkBreakdown: ["GET", "/links/{linkId}/breakdown"],
  listEntries: ["GET", "/usage/entries"],
  getEntry: ["GET", "/usage/entries/{entryId}"],
  createReminder: ["POST", "/reminders"],
  listReminders: ["GET", "/reminders"],
  cancelReminder: ["DELETE", "/reminders/{reminderId}"],
  listEvents: ["GET", "/events"],
} as const;
