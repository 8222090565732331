//! A self-contained HTML report of charts and their data tables. It follows the reader's light or
//! dark mode and needs no scripts, network access or font files.

use std::fmt::Write;

use crate::chart::Chart;
use crate::svg::{css_variables, escape};
use crate::table::{Table, format_for_display};
use crate::theme::Theme;

/// A chart with a caption.
#[derive(Clone, Debug, PartialEq)]
pub struct Section {
    /// The chart.
    pub chart: Chart,
    /// The caption. May be empty.
    pub caption: String,
}

/// A table that links a sweep's runs to the trace viewer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunLinks {
    /// The name of the sweep.
    pub title: String,
    /// The names of the varied parameters.
    pub header: Vec<String>,
    /// One row per sweep point.
    pub points: Vec<PointLinks>,
}

/// A sweep point with links to its runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PointLinks {
    /// The parameter values.
    pub values: Vec<String>,
    /// Pairs of link text and relative URL.
    pub links: Vec<(String, String)>,
}

/// The maximum number of table rows in the report. The CSV file has all rows.
const MAX_ROWS: usize = 200;

const STYLE: &str = "\
*{box-sizing:border-box}
body{margin:0 auto;max-width:82rem;padding:1.5rem;background:var(--paper);color:var(--text);\
font:15px/1.5 'DejaVu Sans',Verdana,sans-serif}
h1{font-size:1.5rem;font-weight:normal;margin:0 0 1rem}
section{display:flex;flex-wrap:wrap;gap:1.5rem;align-items:flex-start;border-top:1px solid var(--grid);padding:1rem 0}
figure{margin:0;flex:1 1 36rem;min-width:0}
svg{display:block;max-width:100%;height:auto}
figcaption{color:var(--muted)}
.numbers{flex:0 1 auto;max-width:100%;max-height:32rem;overflow:auto}
table{border-collapse:collapse;font-size:12px;font-variant-numeric:tabular-nums}
th,td{padding:.15rem .6rem;text-align:right;white-space:nowrap;border-bottom:1px solid var(--grid)}
a{color:inherit}
caption{padding:.3rem;text-align:left}
th{position:sticky;top:0;background:var(--paper);color:var(--muted);font-weight:normal}
.words{text-align:left}
";

/// Renders the report as HTML.
#[must_use]
pub fn render_html(
    title: &str,
    introduction: &str,
    sections: &[Section],
    runs: &[RunLinks],
) -> String {
    let title = escape(title);
    let light = css_variables(Theme::Light);
    let dark = css_variables(Theme::Dark);
    let mut out = format!(
        "<!DOCTYPE html>\n\
         <html lang=\"en\">\n\
         <head>\n\
         <meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src \
         'unsafe-inline'\">\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n\
         <meta name=\"color-scheme\" content=\"light dark\">\n\
         <title>{title}</title>\n\
         <style>\n\
         :root{{color-scheme:light dark;{light}}}\n\
         @media (prefers-color-scheme:dark){{:root{{{dark}}}}}\n\
         {STYLE}</style>\n\
         </head>\n\
         <body>\n\
         <h1>{title}</h1>\n"
    );
    if !introduction.is_empty() {
        let _ = writeln!(out, "<p>{}</p>", escape(introduction));
    }
    let link_tables: String =
        runs.iter().filter(|runs| !runs.points.is_empty()).map(run_links_table).collect();
    if !link_tables.is_empty() && !sections.is_empty() {
        out.push_str("<p><a href=\"#runs\">Example runs</a></p>\n");
    }
    for section in sections {
        let _ = writeln!(out, "<section>\n<figure>\n{}", section.chart.inline_svg().trim_end());
        if !section.caption.is_empty() {
            let _ = writeln!(out, "<figcaption>{}</figcaption>", escape(&section.caption));
        }
        let _ = writeln!(
            out,
            "</figure>\n{}</section>",
            data_table(&section.chart.table_in_display_units())
        );
    }
    if !link_tables.is_empty() {
        let _ = writeln!(out, "<div id=\"runs\">\n{link_tables}</div>");
    }
    out.push_str("</body>\n</html>\n");
    out
}

/// Renders the table of links to runs.
fn run_links_table(RunLinks { title, header, points }: &RunLinks) -> String {
    let names = header.iter().map(String::as_str).chain(["example runs"]);
    let names: String =
        names.map(|name| format!("<th scope=\"col\">{}</th>", escape(name))).collect();
    let mut out = format!(
        "<section>\n<div class=\"numbers\" tabindex=\"0\">\n<table>\n<caption>Runs of \
         {}</caption>\n<thead><tr>{names}</tr></thead>\n<tbody>\n",
        escape(title)
    );
    for PointLinks { values, links } in points {
        let values: String = values.iter().map(|text| table_cell(text)).collect();
        let links: Vec<String> = links
            .iter()
            .map(|(text, to)| format!("<a href=\"{}\">{}</a>", escape(to), escape(text)))
            .collect();
        // Writing to a String cannot fail.
        let _ = writeln!(out, "<tr>{values}<td class=\"words\">{}</td></tr>", links.join(", "));
    }
    out + "</tbody>\n</table>\n</div>\n</section>\n"
}

fn data_table(table: &Table) -> String {
    let mut out = "<div class=\"numbers\" tabindex=\"0\">\n<table>\n".to_owned();
    let header_cells: String = table
        .header
        .iter()
        .map(|name| format!("<th scope=\"col\">{}</th>", escape(name)))
        .collect();
    let _ = writeln!(out, "<thead><tr>{header_cells}</tr></thead>\n<tbody>");
    for row in table.rows.iter().take(MAX_ROWS) {
        let cells: String = row.iter().map(|text| table_cell(text)).collect();
        let _ = writeln!(out, "<tr>{cells}</tr>");
    }
    out.push_str("</tbody>\n</table>\n");
    if table.rows.len() > MAX_ROWS {
        let _ = writeln!(out, "<p>and {} more rows</p>", table.rows.len() - MAX_ROWS);
    }
    out + "</div>\n"
}

fn table_cell(text: &str) -> String {
    match format_for_display(text) {
        Some(number) => format!("<td>{}</td>", escape(&number)),
        None => format!("<td class=\"words\">{}</td>", escape(text)),
    }
}
