# shellcheck shell=sh
# has_digest DIGEST FILE: whether a file has this SHA-256 digest. OpenSSL is preferred because it uses the CPU's SHA instructions,
# unlike the sha256sum of some distributions.
has_digest() {
    case $(openssl dgst -sha256 -r <"$2" 2>/dev/null || sha256sum <"$2") in "$1 "*) ;; *) return 1 ;; esac
}
