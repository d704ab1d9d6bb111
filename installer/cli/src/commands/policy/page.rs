//! The template context for `page.html`, which shows a policy. Tera escapes all text for HTML.

use serde::Serialize;
use tera::{Context, Tera};

use super::picture::Picture;
use crate::escape::escape;
use policy::{Declared, Direction, Group, Matrix, Party, Profile, Reach, Tag, warnings};

const TEMPLATE: &str = include_str!("page.html");
const NAME: &str = "page.html";

/// The maximum number of parties (groups, hosts and addresses) for which the full matrix is shown. With more parties,
/// each row lists only the allowed connections.
const COLUMNS: usize = 40;

#[derive(Serialize)]
struct Page<'a> {
    cluster: &'a str,
    warnings: Vec<String>,
    picture: Picture,
    is_grid: bool,
    rows: Vec<Row<'a>>,
    groups: Vec<Table>,
}

#[derive(Serialize)]
struct Row<'a> {
    name: &'a str,
    cells: Vec<Cell<'a>>,
}

#[derive(Serialize)]
struct Cell<'a> {
    to: &'a str,
    text: String,
    class: &'static str,
}

/// The table on the page that shows the tags and rules of one netgroup or network.
#[derive(Serialize)]
struct Table {
    name: String,
    tags: Vec<String>,
    lists: [List; 2],
}

#[derive(Serialize)]
struct List {
    direction: Direction,
    /// For each rule, its text and its origin. The origin is the inventory line that declares the rule, or the word
    /// `default`.
    rules: Vec<[String; 2]>,
}

/// Renders a policy as an HTML page, which needs no network access and no scripts.
pub(super) fn page(cluster: &str, declared: &Declared) -> Result<String, tera::Error> {
    let matrix = Matrix::new(&declared.policy, &declared.site);
    let is_grid = matrix.parties.len() <= COLUMNS;
    let page = Page {
        cluster,
        warnings: warnings(declared)
            .iter()
            .map(|warning| format!("{}: {}", line_of(&warning.place), warning.message))
            .collect(),
        picture: Picture::new(&matrix),
        is_grid,
        rows: matrix
            .parties
            .iter()
            .map(|(name, from)| Row { name, cells: cells(&matrix, from, is_grid) })
            .collect(),
        groups: declared
            .policy
            .profiles
            .iter()
            .map(|(group, profile)| table(declared, group, profile))
            .collect(),
    };
    let mut tera = Tera::new();
    tera.autoescape_on(vec![".html"]);
    tera.add_raw_template(NAME, TEMPLATE)?;
    Ok(escape(&tera.render(NAME, &Context::from_serialize(&page)?)?).into_owned())
}

/// Formats a position in the inventory as `line N`. For a position in a file that the inventory includes, the file name
/// is added.
fn line_of(place: &model::diagnostic::Place) -> String {
    match place.source().directory() {
        Some(_) => format!("{}, line {}", place.source().name(), place.line()),
        None => format!("line {}", place.line()),
    }
}

fn cells<'a>(matrix: &'a Matrix<'_>, from: &Party, with_closed: bool) -> Vec<Cell<'a>> {
    let all = matrix.parties.iter().map(|(name, to)| (name, matrix.reach(from, to)));
    let shown = all.filter(|(_, reach)| with_closed || reach.as_ref().is_some_and(|reach| !reach.is_empty()));
    shown.map(|(to, reach)| cell(to, reach)).collect()
}

fn cell(to: &str, reach: Option<Reach>) -> Cell<'_> {
    let class = match &reach {
        None => "none",
        Some(reach) if reach.is_empty() => "denied",
        Some(reach) if reach.depends.is_empty() => "allowed",
        Some(_) => "depends",
    };
    Cell { to, text: reach.map(|reach| reach.to_string()).unwrap_or_default(), class }
}

fn table(declared: &Declared, group: &Group, profile: &Profile) -> Table {
    let list = |direction| {
        let rules = match declared.list(group, direction) {
            Some(list) => {
                list.rules.iter().map(|(text, _)| [text.value.clone(), line_of(&text.place)]).collect()
            }
            None => {
                profile.rules(direction).iter().map(|rule| [rule.to_string(), "default".to_owned()]).collect()
            }
        };
        List { direction, rules }
    };
    let tags = profile.tags.iter().filter(|tag| tag.group() != Some(group)).map(Tag::to_string).collect();
    Table { name: group.to_string(), tags, lists: Direction::ALL.map(list) }
}
