//! Tries a forge and a receiver, for `regraft doctor` and the commands that test one of them. Both block.

use regraft_config::Repository;
use regraft_forge::Credential;
use regraft_notify::{Due, Error, Message, Receiver, Record, Status, Style, Subject, Turn};
use regraft_process::{clock, failure};

/// What is wrong, and the next action.
pub type Objection = (String, String);

/// The forge's name for the token's user, and whether that user may open pull requests; none without a forge.
pub fn forge(repository: &Repository) -> Option<(String, Result<(), Objection>)> {
    let settings = repository.forge.as_ref()?;
    let (forge, mut user) = (settings.client(), String::new());
    let mut ask = || -> Result<Option<bool>, regraft_forge::Error> {
        user = forge.account()?.unwrap_or_default().name;
        let may_write = forge.may_write()?;
        forge.check_pulls(repository.branch.as_str())?;
        Ok(may_write)
    };
    let result = match ask() {
        Ok(Some(false)) if settings.credential == Credential::GitHubApp => Err((
            "the project is archived or has pull requests turned off, or the App has read-only access"
                .to_owned(),
            "check the project's settings and the App's permissions".to_owned(),
        )),
        Ok(Some(false)) => Err((
            "the token's user has read-only access, or the project is archived or has pull requests turned off"
                .to_owned(),
            "give the token's user write access, and check the project's settings".to_owned(),
        )),
        Ok(_) => Ok(()),
        Err(error) => Err((
            failure::chain(&error),
            settings.next_action(&error).to_owned(),
        )),
    };
    Some((user, result))
}

/// Sends the message, and resolves it where it is an alert.
///
/// # Errors
/// The receiver did not take it.
pub fn send(receiver: &Receiver, trio: &str, subject: &Subject) -> Result<(), Error> {
    let record = Record::claiming(None, &Due::of(subject), clock::now());
    let words = subject.words.clone().unwrap_or_default();
    let mut message =
        Message::of(trio, &record, &words, clock::now()).expect("the record has a claim");
    receiver.channel.send(&message)?;
    if receiver.channel.style() != Style::Feed {
        (message.change.turn, message.change.status) = (Turn::Resolved, Status::Resolved);
        message.at = clock::now();
        receiver.channel.send(&message).map_err(|error| Error {
            cause: format!(
                "regraft sent the test alert, but could not resolve it afterwards: {error}"
            ),
            ..error
        })?;
    }
    Ok(())
}
