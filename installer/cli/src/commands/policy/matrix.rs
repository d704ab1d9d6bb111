//! `policy`: prints the matrix of allowed connections.

use crate::line::Answer;
use crate::report::{json_line, println, show_grid};
use policy::{Declared, Matrix, Party};

/// The maximum number of columns that fit a terminal. A larger matrix is printed as a list.
const COLUMNS: usize = 16;

const LEGEND: &str = "\
Rows are sources and columns are destinations; `-` means denied. (elsewhere) is any unlisted host or address.
A host can always reach its own tasks, and a task in a netgroup can always reach its own host.";

const NOTHING: &str = "The inventory declares no network policy. By default, a group accepts connections only from its own \
     tasks, and `public` accepts all connections.\nAdd a `[netgroups.NAME]` or `[networks.NAME]` table \
     (docs/policy.md), or import a running cluster's policy with `--import`.";

pub(super) fn print(declared: &Declared) {
    let matrix = Matrix::new(&declared.policy, &declared.site);
    if declared.policy.is_empty() {
        println!("{NOTHING}");
    } else if matrix.parties.len() <= COLUMNS {
        println!("{}\n\n{LEGEND}", grid(&matrix));
    } else {
        matrix.open_cells().for_each(|(from, to, reach)| println!("{from} → {to}: {reach}"));
        println!("\nAll other pairs are denied. (elsewhere) is any unlisted host or address.");
    }
}

fn grid(matrix: &Matrix<'_>) -> String {
    let row = |(name, from): &(String, Party)| {
        let cells = matrix
            .parties
            .iter()
            .map(|(_, to)| matrix.reach(from, to).map(|reach| reach.to_string()).unwrap_or_default());
        [name.clone()].into_iter().chain(cells).collect()
    };
    let names = matrix.parties.iter().map(|(name, _)| name.as_str());
    let grid = show_grid(["may reach"].into_iter().chain(names), matrix.parties.iter().map(row));
    grid.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

pub(super) fn print_json(declared: &Declared) {
    for (from, to, reach) in Matrix::new(&declared.policy, &declared.site).cells() {
        json_line(Answer::Reach { from, to, reach: &reach });
    }
}
