import { emulatorPage, html, type PageContent } from "../../shared/html.ts";
import { Refusal, type Answer } from "./answers.ts";

export const page = (status: number, content: PageContent): Answer => emulatorPage("Kinde", status, content);

/** A page that ends the flow. Redirecting an error back to the app would start it again: a loop (facts-sdk "Other traps"). */
export function pageRefusal(status: number, title: string, detail: string): Refusal {
  const main = html`<h1>${title}</h1>
    <p class="error" role="alert">${detail}</p>`;
  return new Refusal(page(status, { title, main }));
}
