// Completes the sign-in. Link scanners run no scripts, so they do not consume the link.
document.getElementById("enter").requestSubmit();
