/** On one's own machine, where the sign-in is the emulator's and anybody may be an operator. */
const TRIAL_STEPS = [
  {
    title: "Sign in",
    text: "Create a test user in the local Kinde emulator. No password is required.",
  },
  {
    title: "Select operator access",
    text: "This gives the user access to the operator dashboard as well as their own account.",
  },
  {
    title: "Run the lab",
    text: "Select Run comparison. The limit covers two jobs: a plain check admits five, and Holdfast admits two.",
  },
] as const;

const CUSTOMER_STEPS = [
  {
    title: "Sign in",
    text: "Sign in or sign up with Kinde to open your account.",
  },
  {
    title: "Start five jobs at once",
    text: "Open Jobs to see which are admitted, which are refused, and why.",
  },
  {
    title: "Create and open a short link",
    text: "Each click appears under Entries, with the reason it was billed or not.",
  },
] as const;

/** What follows the first button of the page: from nothing to the first thing worth seeing. */
export function FirstMinute({ hasEmulator }: { hasEmulator: boolean }) {
  const steps = hasEmulator ? TRIAL_STEPS : CUSTOMER_STEPS;
  return (
    <section aria-labelledby="first-minute" className="flex flex-col gap-5">
      <h2 id="first-minute" className="text-xl font-semibold tracking-tight">
        Get started
      </h2>
      <ol className="grid gap-4 sm:grid-cols-3">
        {steps.map(({ title, text }, index) => (
          <li key={title} className="flex gap-3 rounded-xl border border-line bg-card p-5">
            <span
              aria-hidden
              className="flex size-7 shrink-0 items-center justify-center rounded-full bg-accent-soft text-sm font-semibold text-accent"
            >
              {index + 1}
            </span>
            <div className="flex flex-col gap-1">
              <h3 className="font-medium">{title}</h3>
              <p className="text-sm text-muted">{text}</p>
            </div>
          </li>
        ))}
      </ol>
    </section>
  );
}
