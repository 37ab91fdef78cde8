// Keeps a page current while it is looked at, and leaves it alone while somebody reads, types or opens something in it.
const EVERY = 5000;
const button = document.getElementById("live");
const news = document.getElementById("news");
let live = sessionStorage.getItem("live") !== "no";

const isUsed = () =>
  document.hidden || !getSelection().isCollapsed || document.querySelector("main details[open], main :focus");

const turn = (on) => {
  live = on;
  sessionStorage.setItem("live", on ? "yes" : "no");
  button.setAttribute("aria-pressed", on);
};

const localizeTimes = (root) => {
  for (const time of root.querySelectorAll("time")) {
    time.textContent = new Date(time.dateTime).toLocaleTimeString([], { hourCycle: "h23" });
  }
};
localizeTimes(document);

async function renew() {
  if (!live || isUsed()) return;
  try {
    const answer = await fetch(location.href);
    const page = new DOMParser().parseFromString(await answer.text(), "text/html");
    if (!answer.ok) throw answer.status;
    localizeTimes(page);
    if (!isUsed()) document.querySelector("main").replaceChildren(...page.querySelector("main").childNodes);
    news.textContent = "";
  } catch {
    news.textContent = "Refresh failed. Showing the last known state.";
  }
}

// What somebody types is theirs.
if (!document.querySelector("form.trace")) {
  turn(live);
  button.hidden = false;
  button.addEventListener("click", () => turn(!live));
  setInterval(renew, EVERY);
}
