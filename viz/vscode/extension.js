// Starts `stormglass lsp` for scenario files.

const { workspace } = require("vscode");
const { LanguageClient } = require("vscode-languageclient/node");

exports.activate = (context) => {
  const command = workspace.getConfiguration("stormglass").get("command");
  const client = new LanguageClient("stormglass", "Stormglass", { command, args: ["lsp"] }, { documentSelector: [{ language: "ron" }] });
  context.subscriptions.push(client);
  return client.start();
};
