//! Warns about shell syntax in a command that runs without a shell.

use std::path::Path;

use super::programs::{Program, introduces_script, is_wrapper, name_of, names_code};
use super::shell;
use super::values::is_home_path;
use crate::config::document::{Expansion, Location, describe_lookalike, find_expansion, is_job_variable};
use crate::config::problem::Problem;
use crate::job::Command;

/// The longest command line that a remedy repeats. The message shows about as much of the value.
const MAX_REPEATED_BYTES: usize = 56;

/// Returns the first mistake, because one change usually fixes all of them. `location` is that of the key.
pub fn warning(command: &Command, location: &Location) -> Option<Problem> {
    let key = location.path().rsplit('.').next().unwrap_or_default();
    let is_notification = key.starts_with("on_");
    let (message, remedy) = match command {
        Command::Shell(line) => shell::mistake(line, if is_notification { "sh" } else { "bash" })?,
        Command::Argv(argv) => {
            let shell_key = if is_notification { key } else { "shell" };
            let use_shell = format!("To have a shell interpret it, write the command as `{shell_key} = \"...\"`.");
            program_mistake(argv, key, &use_shell).or_else(|| argument_mistake(argv, &use_shell))?
        }
    };
    // A command often contains a password or the URL of a webhook, and `check` often runs where others read its output.
    Some(location.clone().secret().problem(message, remedy))
}

/// Checks the first word. Returns a message and a remedy.
fn program_mistake(argv: &[String], key: &str, use_shell: &str) -> Option<(String, String)> {
    let program = argv.first()?;
    if is_command_line(program) {
        let message = "The first item is taken as the name of the program, including its spaces.";
        let is_plain = program.chars().all(|c| c.is_ascii_alphanumeric() || " -_./:,+@=".contains(c));
        let words: Vec<&str> = program.split_whitespace().collect();
        let can_split = is_plain && !is_assignment(program) && Program::of(words.first()?) != Program::Builtin;
        let may_hold_secret = program.contains([':', '=', '@']) || words.iter().any(|word| word.starts_with('-'));
        let remedy = if !can_split {
            use_shell.to_owned()
        } else if argv.len() == 1 && program.len() <= MAX_REPEATED_BYTES && !may_hold_secret {
            format!("Use `{key} = {words:?}`.")
        } else {
            "Make each argument a separate item of the list.".to_owned()
        };
        return Some((message.to_owned(), remedy));
    }
    if is_assignment(program) {
        let message = "The first item is taken as the name of the program, not as a variable.";
        return Some((message.to_owned(), "Set the variable in `env`.".to_owned()));
    }
    (Program::of(program) == Program::Builtin)
        .then(|| (format!("`{program}` is a shell command, not a program."), use_shell.to_owned()))
}

/// A path can contain spaces too, as in `/opt/My App/run`, and need not exist on this host.
pub fn is_command_line(program: &str) -> bool {
    let Some((first, rest)) = program.split_once(char::is_whitespace) else { return false };
    let has_arguments = || {
        let is_argument = |word: &str| word.starts_with(['-', '/', '>', '|', '&']) && word != "-";
        !first.contains('/') || !rest.contains('/') || rest.split_whitespace().any(is_argument)
    };
    !Path::new(program).exists() && (has_arguments() || Path::new(first).is_file())
}

fn is_assignment(word: &str) -> bool {
    let name = word.split_once('=').map_or("", |(name, _)| name);
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// One word of a command, with what is known about the words before it.
struct Argument<'a> {
    text: &'a str,
    previous: &'a str,
    next: Option<&'a str>,
    /// The kind of the latest well-known program.
    program: Program,
    /// Whether this word is the first after that program, apart from options.
    is_first_operand: bool,
    /// Whether `;` ends a command that the program runs, as in `find -exec`.
    in_exec: bool,
}

fn argument_mistake(argv: &[String], use_shell: &str) -> Option<(String, String)> {
    let (mut program, mut operands, mut in_exec) = (Program::Other, 0, false);
    let mut program_name = "";
    for (index, text) in argv.iter().enumerate() {
        let previous = index.checked_sub(1).map_or("", |previous| &argv[previous]);
        let next = argv.get(index + 1).map(String::as_str);
        let argument = Argument { text, previous, next, program, is_first_operand: operands == 0, in_exec };
        let mistake = if !argument.is_code() {
            argument.mistake(use_shell)
        } else if program == Program::Shell {
            shell::mistake(text, program_name)
        } else {
            None
        };
        if mistake.is_some() {
            return mistake;
        }
        operands += usize::from(!text.starts_with('-'));
        in_exec |= matches!(text.as_str(), "-exec" | "-execdir" | "-ok" | "-okdir" | "--exec" | "--exec-batch");
        // Any later word may be a program, but a path such as /srv/test is more likely data.
        let is_program = index == 0 || !text.contains('/') || text.contains("bin/");
        match Program::of(text) {
            _ if !is_program || matches!(program, Program::FileTool | Program::Filter) => {}
            Program::Evaluator if index == 0 || !matches!(name_of(text), "test" | "watch") => return None,
            Program::FileTool if index > 0 && !is_wrapper(&argv[0]) => {}
            Program::Other | Program::Builtin | Program::Evaluator => {}
            kind => (program, program_name, operands) = (kind, name_of(text), 0),
        }
    }
    None
}

impl Argument<'_> {
    /// Returns whether a program interprets this word as a script, a template or a pattern.
    fn is_code(&self) -> bool {
        let own_option = self.text.split_once('=').map(|(name, _)| name).filter(|name| name.starts_with('-'));
        let option = own_option.or(Some(self.previous).filter(|word| word.starts_with('-') && !word.contains('=')));
        if option.is_some_and(names_code) && self.previous != "-exec" {
            return true;
        }
        match self.program {
            Program::Shell if self.previous == "--" => true,
            Program::Shell | Program::Interpreter => introduces_script(self.previous),
            Program::Filter => {
                let is_path = self.text.starts_with(['~', '$']) && self.text.contains('/') && !self.text.contains(' ');
                self.is_first_operand || matches!(self.previous, "-e" | "-F") || !(is_path || self.is_operator())
            }
            _ => false,
        }
    }

    fn mistake(&self, use_shell: &str) -> Option<(String, String)> {
        let literal =
            |what: &str, remedy: String| Some((format!("The command runs without a shell, so {what}."), remedy));
        let value = self.text.split_once('=').map_or(self.text, |(_, value)| value);
        if self.is_operator() {
            let operator = self.text.split(|c: char| !"<>|&;12".contains(c)).next().unwrap_or_default();
            return literal(&format!("`{operator}` is passed to the program as an argument"), use_shell.to_owned());
        }
        if self.text == "\\;" && self.in_exec {
            return literal("the backslash before `;` is passed to the program", "Use \";\".".to_owned());
        }
        if self.is_remote_path() {
            return None;
        }
        if is_home_path(value) && !(value == "~" && self.may_be_delimiter()) {
            return literal("`~` is not expanded", format!("Write the full path. {use_shell}"));
        }
        match find_expansion(self.text) {
            Some(Expansion::Command) => return literal("the command substitution is not run", use_shell.to_owned()),
            Some(Expansion::Variable(name)) if is_job_variable(name) => {
                return literal(&format!("`${name}` is not expanded"), use_shell.to_owned());
            }
            Some(expansion) => {
                let remedy = format!("{use_shell} The variable must be in `env`, `env_file` or `pass_env`.");
                let Expansion::Variable(name) = expansion else { return literal("variables are not expanded", remedy) };
                return literal(&format!("`${name}` is not expanded"), remedy);
            }
            None => {}
        }
        if self.is_file_pattern() {
            return literal("`*` is not expanded to file names", use_shell.to_owned());
        }
        if self.text.contains("\\%") && self.text.starts_with('+') {
            return Some(shell::escaped_percent());
        }
        self.misspelled_option()
    }

    /// Returns whether a shell would take this word as a redirection, a pipe or the end of a command.
    fn is_operator(&self) -> bool {
        let joins_commands = self.next.is_some_and(|next| !next.starts_with('-'));
        match self.text {
            "&&" | "||" | "|&" | "<" | ">" => joins_commands,
            "|" => joins_commands && !self.may_be_delimiter(),
            ";" => joins_commands && !self.may_be_delimiter() && !self.in_exec,
            "&" => self.next.is_none() && !self.may_be_delimiter(),
            text => {
                let Some(rest) = text.trim_prefix(['1', '2', '&']).strip_prefix('>') else {
                    return false;
                };
                let target = rest.trim_prefix('>').trim_start();
                let is_file = target.starts_with(['/', '~']) || target.ends_with(".log") || target.ends_with(".txt");
                is_file || target.starts_with('&') || (target.is_empty() && joins_commands)
            }
        }
    }

    /// Returns whether this word follows an option such as `cut -d` or `--field-separator`.
    fn may_be_delimiter(&self) -> bool {
        let is_long = ["sep", "delim", "terminat"].iter().any(|part| self.previous.contains(part));
        matches!(self.previous, "-d" | "-F" | "-t" | "-s" | "-R") || (self.previous.starts_with('-') && is_long)
    }

    /// In `HOST:PATH`, rsync and scp leave expansion to the other host.
    fn is_remote_path(&self) -> bool {
        let host = self.text.split_once(':').map(|(host, _)| host);
        self.program == Program::FileTool && host.is_some_and(|host| !host.contains(['/', '$', '=']))
    }

    /// Many programs take patterns, mostly after an option. For an unknown program, the directory must also exist.
    fn is_file_pattern(&self) -> bool {
        let Some((fixed, _)) = self.text.split_once('*') else { return false };
        if self.text.starts_with('-') || self.text.contains([' ', '=', ':']) {
            return false;
        }
        let follows_option = self.previous.starts_with('-') && self.previous != "--" && !self.previous.contains('=');
        if self.program == Program::FileTool {
            return !(follows_option && (self.previous.contains("clude") || self.previous.contains("ignore")));
        }
        let directory = fixed.rsplit_once('/').map_or("", |(directory, _)| directory);
        !follows_option && directory.starts_with('/') && Path::new(directory).is_dir()
    }

    fn misspelled_option(&self) -> Option<(String, String)> {
        // After an option, this word may be its value.
        if self.previous.starts_with('-') {
            return None;
        }
        if let Some((name, remedy)) = shell::typographic_option(self.text).and_then(describe_lookalike) {
            return Some((format!("An option starts with {name}."), remedy.to_owned()));
        }
        let (option, _) = self.text.split_once(' ')?;
        let is_name = |name: &str| name.len() > 1 && name.chars().all(|c| c.is_ascii_lowercase() || c == '-');
        let is_option = option.strip_prefix("--").is_some_and(|name| is_name(name) && !name.starts_with('-'));
        is_option.then(|| {
            let message = format!("`{option}` and the text after it are passed to the program as one argument.");
            (message, "Make each argument a separate item of the list.".to_owned())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The words of `line` are separated by two spaces.
    fn mistake(line: &str) -> Option<String> {
        let argv: Vec<String> = line.split("  ").map(str::to_owned).collect();
        let found =
            program_mistake(&argv, "command", "Use a shell.").or_else(|| argument_mistake(&argv, "Use a shell."));
        found.map(|(message, remedy)| format!("{message} {remedy}"))
    }

    #[test]
    fn finds_shell_syntax() {
        for (line, expected) in [
            ("echo hi", r#"Use `command = ["echo", "hi"]`."#),
            ("/usr/local/bin/backup /srv", r#"["/usr/local/bin/backup", "/srv"]"#),
            ("/usr/local/bin/backup --to /srv", "separate item"),
            ("/usr/local/bin/backup full", "including its spaces"),
            ("/bin/sh scripts/a.sh", "including its spaces"),
            ("php artisan  schedule:run", "separate item"),
            ("a | b", "including its spaces. Use a shell."),
            ("TZ=UTC  date", "Set the variable in `env`"),
            ("cd  /srv  &&  make", "`cd` is a shell command"),
            ("~/bin/tidy", "`~` is not expanded"),
            ("tidy  --config=~/.tidy", "`~` is not expanded"),
            ("ls  ~", "`~` is not expanded"),
            ("$HOME/bin/tidy", "`$HOME` is not expanded"),
            ("bash  /srv/a.sh  ${TARGET}", "`pass_env`"),
            ("python3  /srv/a.py  --day  $DAY", "variables are not expanded"),
            ("curl  -H  Authorization: Bearer $TOKEN  https://a", "variables are not expanded"),
            ("grep  x  $HOME/log", "`$HOME` is not expanded"),
            ("tar  czf  /b/$(date +%F).tgz  /srv", "command substitution"),
            ("echo  hi  >  out.txt", "`>` is passed"),
            ("a  >>/var/log/a.log", "`>>` is passed"),
            ("a  > /dev/null 2>&1", "`>` is passed"),
            ("a  2>&1", "`2>&1` is passed"),
            ("pg_dump  test  |  gzip", "`|` is passed"),
            ("mysql  app  <  a.sql", "`<` is passed"),
            ("grep  x  /log  >  out", "`>` is passed"),
            ("sh  -c  a  >  out", "`>` is passed"),
            ("a  &&  b", "`&&` is passed"),
            ("a  ;  b", "`;` is passed"),
            ("a  &", "`&` is passed"),
            ("find  /srv  -exec  rm  {}  \\;", "Use \";\""),
            ("rm  -f  /no/such/*.log", "`*` is not expanded"),
            ("nice  -n  5  gzip  *.log", "`*` is not expanded"),
            ("tidy  /etc/*.old", "`*` is not expanded"),
            ("date  +\\%F", "Write `%`"),
            ("bash  -c  date '+\\%F'", "Write `%`"),
            ("nice  /bin/sh  -c  a &> b", "`&>` needs bash"),
            ("backup  –full", "typographic dash"),
            ("backup  --keep 7", "`--keep` and the text after it"),
        ] {
            let found = mistake(line).unwrap_or_default();
            assert!(found.contains(expected), "{line}: {found}");
        }
    }

    #[test]
    fn accepts_ordinary_commands() {
        for line in [
            "/opt/My App/run  --full",
            "find  /etc  -name  *.log  -path  /etc/*  -exec  rm  {}  ;  -exec  ls  {}  ;  ,  -print",
            "find  /srv  -exec  sh  -c  mv \"$1\" $HOME  _  {}  ;",
            "awk  {print $1, $NF}  /log",
            "awk  -F  |  -v  a=1  $NF > 1  /log",
            "sed  -i  -e  s/a/$HOME/  -e  $d  /a",
            "grep  -c  >  genes.fa",
            "jq  --arg  A  1  .a | $ENV.HOME  a.json",
            "ssh  host  a | b > ~/c",
            "sudo  -u  app  ssh  host  ls  ~/*.log  |  wc",
            "sh  -c  a > $HOME/b && rm /etc/*.old",
            "/bin/bash  -euo  pipefail  -c  echo $(date +\\%F) ${A}",
            "docker  exec  app  /bin/sh  -c  echo $HOME",
            "/bin/sh  -c  --  echo $HOME",
            "/bin/bash  -c  source a; b &> c",
            "mysql  --execute=SELECT $A_B",
            "flock  /run/a  -c  a $HOME | b",
            "su  -  app  -c  ~/a $HOME",
            "perl  -ne  print $ENV{A}, $ARGV  /a",
            "php8.2  -r  echo $_SERVER['A'], $DB;",
            "psql  -F  |  -c  DO $BODY$ SELECT a || b $BODY$",
            "rsync  -a  --exclude  *.tmp  --include=*.c  -e  ssh -i ~/key  host:~/logs/*  /srv",
            "restic  backup  --exclude  /etc/*.bak  /etc",
            "aws  cloudfront  create-invalidation  --paths  /*",
            "redis-cli  keys  session:*",
            "journalctl  -u  app*",
            "certbot  renew  --deploy-hook  cp $RENEWED_LINEAGE/a ~/b",
            "cut  -d  |  /a",
            "sort  -t  ;  /a",
            "expr  1  >  2",
            "pip  install  a  >=1.0",
            "curl  -d  {\"$set\": 1}  https://a/?$filter=a&b=*",
            "htpasswd  -b  /a  u  $2y$05$AB.cdefgh",
            "java  --opts  --add-opens a",
            "logger  -- done --",
        ] {
            assert_eq!(mistake(line), None, "{line}");
        }
    }
}
