import { operatorOrServiceQuery } from "./lib/functions";
import {
  overagePageArgs,
  overagePageValidator,
  readOveragePage,
  readPendingReport,
} from "./model/planEdits/correctionReport";
import { correctionReportValidator, pendingReportValidator } from "./model/statements/misstated";
import { cacheBustingArgs } from "./tables/validators";

export const experimental_reuseContext = true;

/** Lists the statements to adjust after a correction that was saved with `reportLater`. */
export const report = operatorOrServiceQuery({
  allowReadOnly: true,
  args: pendingReportValidator.fields,
  returns: correctionReportValidator,
  handler: (ctx, pending) =>
    readPendingReport(ctx, { ...pending, savedAtMs: Math.min(pending.savedAtMs, Date.now()) }),
});

export const overage = operatorOrServiceQuery({
  allowReadOnly: true,
  args: { ...overagePageArgs, ...cacheBustingArgs },
  returns: overagePageValidator,
  handler: (ctx, page) => readOveragePage(ctx, page, Date.now()),
});
