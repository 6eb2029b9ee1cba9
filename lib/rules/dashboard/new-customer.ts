import { EMAIL_LENGTH_MAX, EMAIL_PATTERN } from "../../shared/email.ts";

/** The API's rules for a customer, as messages for the fields of a form. An empty name or email is omitted. */
export function newCustomerErrors(
  { externalId, name, email }: Readonly<Record<"externalId" | "name" | "email", string>>,
  isTaken: boolean,
): Record<string, string> {
  const errors = {
    externalId: isTaken
      ? "A customer with this ID already exists."
      : externalId === ""
        ? "Enter the ID that your product uses for this customer."
        : textError(externalId, 256),
    name: textError(name, 200),
    email:
      email === "" || (email.length <= EMAIL_LENGTH_MAX && EMAIL_PATTERN.test(email))
        ? ""
        : "Enter an email address, such as name@example.com.",
  };
  return Object.fromEntries(Object.entries(errors).filter(([, message]) => message !== ""));
}

function textError(text: string, lengthMax: number): string {
  if (text.length > lengthMax) return `Enter at most ${lengthMax} characters.`;
  return text !== text.trim() || /\p{Cc}/u.test(text) ? "Remove control characters and outer spaces." : "";
}
