//! Deletes the objects that were made for a clone. An object without the mark of the clone's run is never deleted (X3).

use super::Clone;
use crate::kube_apply::{Object, run_of};
use crate::looks::Looks;
use crate::{Context, StepError};

/// Deletes an object if it has the mark of the clone's run. Returns whether there was one.
pub(super) async fn delete(ctx: &Context, object: &Object, clone: &Clone) -> Result<bool, StepError> {
    let Some(found) = object.get().await?.filter(|found| run_of(found) == Some(&clone.run)) else { return Ok(false) };
    object.delete(ctx, &found).await.map(|()| true)
}

/// The same, and waits until it is gone. Returns how many objects that were.
pub(super) async fn delete_and_wait(
    ctx: &Context,
    object: &Object,
    clone: &Clone,
    looks: &mut Looks,
) -> Result<usize, StepError> {
    let mut gone = 0;
    while delete(ctx, object, clone).await? {
        gone = 1;
        if !looks.next().await {
            return Err(StepError::transient(format!("{object} was deleted and is still there: check its finalizers")));
        }
    }
    Ok(gone)
}
